// `potluck sim`: runs whole clusters in one process with simulated time, network and disks, and reports whether
// potluck's guarantees held. The simulations are in src/lab/sim; this file has the flags and the output.
import { formatTime } from '../../core/units.ts'
import { pairPrefix } from '../../lab/sim/claims/features.ts'
import type { Preset, PresetName } from '../../lab/sim/peer/presets.ts'
import type { PeerResult } from '../../lab/sim/peer/run.ts'
import type { RecordBug } from '../../lab/sim/records/injected-bugs.ts'
import type { RunOptions } from '../../lab/sim/run.ts'
import type { Outcome as SeedOutcome, SeedsOptions, SeedsReport } from '../../lab/sim/seeds.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { countBuffersAsHeap } from '../../peer/node/heap.ts'
import { count, define, type Register } from '../define.ts'
import type { Output } from '../output.ts'
import { groupsFlags, simGroups } from './sim-groups.ts'
import { lookupFlags, simLookup } from './sim-lookup.ts'
import { networkFlags, simNetwork } from './sim-network.ts'
import { scaleFlags, simScale } from './sim-scale.ts'
import { simSweep, sweepFlags } from './sim-sweep.ts'

const summary =
  "run a simulation: 'peer', 'claims', 'records', 'reads', 'names', 'overload', 'crowd', 'pins', 'feeds', 'folders', " +
  "'filesystems', 'busy', 'disks', 'history', 'household', 'pool', 'conversion', 'locks', 'rights' or 'kits' " +
  '(fault simulations, which check guarantees under injected faults), ' +
  "'members' (traffic by cluster size), " +
  "'network' (lookups, latency and memory of hundreds of real peers with churn), " +
  "'lookup' (routing among ten million nodes), " +
  "'sweep' (announcing a million CIDs), " +
  "'scale' (cost per member in clusters of up to 1,000) or " +
  "'groups' (cost of 100 TB on 50 members)"

const stepsDefaults = [
  'default 200',
  'pool, disks, feeds, busy: 60',
  'filesystems, rights: 40',
  'claims: 24',
  'kits: 16',
  'locks: 12',
  'overload: 8',
  'peer, reads, names, history, conversion: 30',
  'household: 6, the number of days simulated in its year',
  'crowd: 64, the size of the content in units of 128 KiB',
].join('; ')

const bugsBySimulation = [
  'records: ack-before-fsync, wall-clock-wins, no-overlap, dots-per-key, two-proofs, minority-votes or local-context',
  'pins: held-too-soon, trims-too-soon or names-blindly',
  'pool: skips-a-block, drops-own-writes, never-releases or ignores-capacity',
  'rights, kits: keeps-old-key, ignores-read-only, trusts-storage or asks-by-plain-cid',
  'filesystems: rounds-file-ids',
  'busy: indexes-later, trusts-early-stats or trusts-early-directories',
  'history: reuses-counters',
  'claims: counts-unprinted-keys, snapshots-no-content or hides-the-trash',
  'peer: those of pool, rights, history and claims, stages-nothing or overwrites-the-register',
].join('; ')

export const registerSim: Register = (parent) =>
  define(parent, {
    name: 'sim',
    args: '<name>',
    summary,
    flags: [
      [
        '--seeds <count>',
        'fault simulations: number of runs, each with a different seed (default 100, or 1 with --seed)',
      ],
      [
        '--seed <number>',
        'fault simulations, network, lookup, sweep, scale, groups: first seed; a failed run prints its seed (default 1)',
      ],
      [
        '--peers <count>',
        'fault simulations: initial number of peers (default 5; peer, history, household, conversion, kits: 4; rights: 6; crowd: 8; claims, filesystems, disks, locks, overload: 3; busy: always 2)',
      ],
      ['--steps <count>', `fault simulations: client operations per run (${stepsDefaults})`],
      [
        '--members <counts>',
        'members, scale, groups: cluster sizes (default 5,20,50,100,200,500; for scale 10,100,1000; for groups one size, 50)',
      ],
      ['--bug <name>', `inject a bug that must be found; ${bugsBySimulation}`],
      ['--plant <name>', 'the same as --bug'],
      ...networkFlags,
      ...lookupFlags,
      ...sweepFlags,
      ...scaleFlags,
      ...groupsFlags,
    ],
    examples: [
      'potluck sim peer --seeds 20',
      'potluck sim records',
      'potluck sim records --seeds 1000',
      'potluck sim records --seed 42',
      'potluck sim pins --seeds 20',
      'potluck sim pool --seeds 20',
      'potluck sim members',
      'potluck sim network --nodes 100 --churn 20%/min',
      'potluck sim lookup --charts charts',
    ],
    async action({ output, signal }, [name = ''], flags) {
      countBuffersAsHeap()
      const { presets } = await import('../../lab/sim/peer/presets.ts')

      if (name === 'records') await simRecords(output, signal, flags)
      else if (name === 'filesystems') await simFileSystems(output, signal, flags)
      else if (name === 'busy') await simBusy(output, signal, flags)
      else if (name === 'crowd') await simCrowd(output, signal, flags)
      else if (Object.hasOwn(presets, name)) await simPeers(name as PresetName, output, signal, flags)
      else if (name === 'members') await simMembers(output, signal, flags)
      else if (name === 'network') await simNetwork(output, signal, flags)
      else if (name === 'lookup') await simLookup(output, signal, flags)
      else if (name === 'sweep') await simSweep(output, signal, flags)
      else if (name === 'scale') await simScale(output, signal, flags)
      else if (name === 'groups') await simGroups(output, signal, flags)
      else
        throw new NodeError(
          'REQUEST_INVALID',
          `there is no simulation '${name}'; there are 'peer', 'claims', 'records', 'reads', 'names', 'overload', 'crowd', 'pins', 'feeds', 'folders', 'filesystems', 'busy', 'disks', 'history', 'household', 'pool', 'conversion', 'locks', 'rights', 'kits', 'members', 'network', 'lookup', 'sweep', 'scale' and 'groups'`,
        )
    },
  })

type Flags = Record<string, unknown>

/** A simulation that is run with many seeds. */
interface Seeded<Bug extends string, Result extends SeedOutcome>
  extends Pick<SeedsOptions<Result>, 'storyOf' | 'onResult'> {
  name: string
  /** The default numbers of peers and steps, and the minimum number of peers. */
  size?: Pick<Preset, 'peers' | 'steps' | 'peersMin'>
  bugs: readonly Bug[]
  run(options: RunOptions & { bug: Bug | undefined }): Promise<Result>
}

const defaultSize = { peers: 5, steps: 200, peersMin: 1 }

async function simRecords(output: Output, signal: AbortSignal, flags: Flags): Promise<void> {
  const { startPeer } = await import('../../lab/sim/records/peer.ts')
  const { recordBugs } = await import('../../lab/sim/records/injected-bugs.ts')
  const { runRecords, recordsStoryOf } = await import('../../lab/sim/records/run.ts')

  const run = ({ bug, ...options }: RunOptions & { bug: RecordBug | undefined }) => {
    const disksLie = bug === 'ack-before-fsync'
    return runRecords((ports) => startPeer(ports, { copies: 3, bug }), { ...options, disksLie })
  }

  const simulation = { name: 'records', bugs: recordBugs, run, storyOf: recordsStoryOf }
  await printReport(output, await runSeeded(simulation, output, signal, flags))
}

async function simFileSystems(output: Output, signal: AbortSignal, flags: Flags): Promise<void> {
  const { fileSystemBugs, runFileSystems } = await import('../../lab/sim/folders/run.ts')
  const { peerStoryOf } = await import('../../lab/sim/peer/run.ts')

  const size = { peers: 3, steps: 40, peersMin: 1 }
  const simulation = { name: 'filesystems', size, bugs: fileSystemBugs, run: runFileSystems, storyOf: peerStoryOf }
  await printReport(output, await runSeeded(simulation, output, signal, flags))
}

async function simBusy(output: Output, signal: AbortSignal, flags: Flags): Promise<void> {
  const { runBusy } = await import('../../lab/sim/folders/busy.ts')
  const { busyBugs } = await import('../../lab/sim/folders/busy-bugs.ts')
  const { peerStoryOf } = await import('../../lab/sim/peer/run.ts')

  const size = { peers: 2, steps: 60, peersMin: 2 }
  const simulation = { name: 'busy', size, bugs: busyBugs, run: runBusy, storyOf: peerStoryOf }
  await printReport(output, await runSeeded(simulation, output, signal, flags))
}

async function simCrowd(output: Output, signal: AbortSignal, flags: Flags): Promise<void> {
  const { runCrowd } = await import('../../lab/sim/crowd/run.ts')

  const size = { peers: 8, steps: 64, peersMin: 1 }
  const storyOf = ({ story }: Awaited<ReturnType<typeof runCrowd>>): string[] => story
  const simulation = { name: 'crowd', size, bugs: [], run: runCrowd, storyOf }
  await printReport(output, await runSeeded(simulation, output, signal, flags))
}

async function simPeers(name: PresetName, output: Output, signal: AbortSignal, flags: Flags): Promise<void> {
  const preset: Preset = (await import('../../lab/sim/peer/presets.ts')).presets[name]
  const { peerStoryOf, runSeed } = await import('../../lab/sim/peer/run.ts')
  const run = (options: Parameters<typeof runSeed>[1]) => runSeed(name, options)

  // The bytes that the runs moved, the minimum that was needed, and the highest ratio of the two in a single run.
  const moved = { bytes: 0, needed: 0, most: 0 }
  const onResult = (result: PeerResult): void => {
    const { bytes, needed } = result.moved ?? { bytes: 0, needed: 0 }
    moved.bytes += bytes
    moved.needed += needed
    if (needed > 0) moved.most = Math.max(moved.most, bytes / needed)
  }

  const simulation = { name, size: preset, bugs: preset.bugs, run, storyOf: peerStoryOf, onResult }
  const report = await runSeeded(simulation, output, signal, flags)
  if (name !== 'pins') return await printReport(output, report)

  const factor = moved.needed > 0 ? moved.bytes / moved.needed : 0
  const explained = `moved ${factor.toFixed(2)} times the minimum number of bytes, ${moved.most.toFixed(2)} times at most`
  await printReport(output, { ...report, moved }, explained)
}

async function runSeeded<Bug extends string, Result extends SeedOutcome>(
  simulation: Seeded<Bug, Result>,
  output: Output,
  signal: AbortSignal,
  flags: Flags,
): Promise<SeedsReport> {
  const { name, size = defaultSize, bugs, run, ...reporting } = simulation
  const { runSeeds } = await import('../../lab/sim/seeds.ts')
  const bug = bugs.length > 0 ? bugOf(flags, bugs) : undefined

  const countFlag = (flag: string, fallback: number): number => count(flag, `${flags[flag] ?? fallback}`)
  const peers = countFlag('peers', size.peers)
  const steps = countFlag('steps', size.steps)
  if (peers < size.peersMin)
    throw new NodeError('REQUEST_INVALID', `the simulation '${name}' needs at least ${size.peersMin} peers`)

  const bugFlag = bug ? ` --bug ${bug}` : ''
  return await runSeeds({
    ...reporting,
    signal,
    seed: countFlag('seed', 1),
    seeds: countFlag('seeds', flags.seed === undefined ? 100 : 1),
    run: (seed, { isVerbose }) => run({ seed, peers, steps, bug, isVerbose }),
    replayOf: (seed) => `potluck sim ${name} --seed ${seed} --peers ${peers} --steps ${steps}${bugFlag}`,
    say: (sentence) => output.say(sentence),
  })
}

function bugOf<Bug extends string>(flags: Flags, bugs: readonly Bug[]): Bug | undefined {
  const wanted = flags.bug ?? flags.plant
  const flagsDisagree = flags.plant !== undefined && flags.plant !== wanted
  if (flagsDisagree) throw new NodeError('REQUEST_INVALID', '--plant is another name for --bug: give only one of them')

  const bug = bugs.find((name) => name === wanted)
  if (wanted !== undefined && !bug)
    throw new NodeError('REQUEST_INVALID', `there is no bug '${wanted}' to inject; there are ${bugs.join(', ')}`)
  return bug
}

async function printReport(output: Output, report: SeedsReport & { moved?: unknown }, more?: string): Promise<void> {
  const { seeds, failures, operations, acknowledged, faults, simulatedHours, seconds } = report
  sayCoverage(output, report)

  const ran = `${seeds} seeds, ${operations} operations (${acknowledged} acknowledged), ${faults} faults, ${simulatedHours.toFixed(1)} simulated hours in ${formatTime(seconds * 1000)}`
  const verdict = failures.length === 0 ? 'every promise held' : `${failures.length} failed`
  const lines = [`${ran}: ${verdict}`]
  if (more !== undefined) lines.push(more)
  await output.result(report, lines.join('\n'))

  if (failures.length > 0)
    throw new NodeError(
      'SIMULATION_FAILED',
      `${failures.length} of ${seeds} seeds failed; run the first again with: ${failures[0]!.replay}`,
    )
}

/** Says how many cases each checker has checked, and which pairs of features the runs have covered. */
function sayCoverage(output: Output, { judged }: SeedsReport): void {
  const { pairs = [], checkers = [] } = Object.groupBy(Object.entries(judged), ([name]) =>
    name.startsWith(pairPrefix) ? 'pairs' : 'checkers',
  )

  for (const [checker, cases] of checkers) output.say(`${cases} cases checked: ${checker}`)

  for (const [isCovered, group] of Map.groupBy(pairs, ([, cases]) => cases > 0)) {
    const names = group.map(([name]) => name.slice(pairPrefix.length))
    output.say(`${names.length} pairs of features ${isCovered ? 'covered' : 'not covered'}: ${names.join(', ')}`)
  }
}

async function simMembers(output: Output, signal: AbortSignal, flags: Flags): Promise<void> {
  const { startMember } = await import('../../lab/sim/records/peer.ts')
  const { simulateMembers } = await import('../../lab/sim/traffic.ts')

  const sizes = ((flags.members as string | undefined) ?? '5,20,50,100,200,500').split(',')
  const points = await simulateMembers(startMember, {
    sizes: sizes.map((size) => count('members', size)),
    seed: 1,
    signal,
    say: (sentence) => output.say(sentence),
  })

  const headings = [
    'members',
    'B/s each',
    'B/s busiest',
    'connections',
    'most',
    'pings B/s each',
    'joined in s',
    'settled in s',
    'half know in s',
    'all know in s',
    'false alarms',
  ]
  const rows = points.map((point) => [
    point.members,
    Math.round(point.bytesPerSecond),
    Math.round(point.bytesPerSecondMost),
    Math.round(point.lines),
    point.linesMost,
    Math.round(point.pingBytesPerSecond),
    point.joinedSeconds.toFixed(1),
    point.restSeconds.toFixed(1),
    point.noticedByHalfSeconds.toFixed(1),
    point.noticedByAllSeconds.toFixed(1),
    point.falseAlarms,
  ])

  const lines = [headings, ...rows].map((row) => row.map((cell) => String(cell).padStart(15)).join(''))
  const explained =
    'members join 50 at a time; traffic per member is measured for an idle minute after the joins have propagated, headers included (pings: libp2p keep-alives); then one machine loses power, and the last times show when the others mark it dead'
  await output.result({ points }, `${lines.join('\n')}\n${explained}`)
}
