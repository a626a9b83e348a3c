// `potluck sim`: runs whole clusters in one process, with time, network and disks that are simulated, and says whether the
// promises of the program held. The simulating itself is in src/sim; here are the flags and what is printed.
import { formatTime } from '../../core/units.ts'
import { NodeError } from '../../home/errors.ts'
import { countBuffersAsHeap } from '../../node/heap.ts'
import type { Preset, PresetName } from '../../sim/peer/presets.ts'
import type { SeedsReport } from '../../sim/seeds.ts'
import { define, type Register } from '../define.ts'
import type { Output } from '../output.ts'
import { groupsFlags, simGroups } from './sim-groups.ts'
import { lookupFlags, simLookup } from './sim-lookup.ts'
import { networkFlags, simNetwork } from './sim-network.ts'
import { scaleFlags, simScale } from './sim-scale.ts'
import { simSweep, sweepFlags } from './sim-sweep.ts'

export const registerSim: Register = (parent) =>
  define(parent, {
    name: 'sim',
    args: '<name>',
    summary:
      "run a simulation: 'peer', 'records', 'pins', 'folders', 'pool' or 'rights' (check guarantees under injected faults), 'members' (traffic by cluster size), 'network' (hundreds of real peers with churn), 'lookup' (routing among ten million nodes), 'sweep' (announcing a million CIDs), 'scale' (cost per member in clusters of up to 1,000) or 'groups' (cost of 100 TB on 50 members)",
    flags: [
      [
        '--seeds <count>',
        'peer, records, pins, folders, pool, rights: number of runs, each with a different seed (default 100, or 1 with --seed)',
      ],
      [
        '--seed <number>',
        'peer, records, pins, folders, pool, rights, network, lookup, sweep, scale, groups: first seed; a failed run prints its seed (default 1)',
      ],
      [
        '--peers <count>',
        'peer, records, pins, folders, pool, rights: initial number of peers (default 5; peer: 4; rights: 6)',
      ],
      [
        '--steps <count>',
        'peer, records, pins, folders, pool, rights: client operations per run (default 200; pool: 60; rights: 40; peer: 30)',
      ],
      [
        '--members <counts>',
        'members, scale, groups: cluster sizes (default 5,20,50,100,200,500; for scale 10,100,1000; for groups one size, 50)',
      ],
      [
        '--bug <name>',
        'inject a bug that must be found; records: ack-before-fsync, wall-clock-wins, no-overlap, dots-per-key, two-proofs or minority-votes; pins: held-too-soon, trims-too-soon or names-blindly; pool: skips-a-block, drops-own-writes, never-releases or ignores-capacity; rights: keeps-old-key, ignores-read-only, trusts-storage or asks-by-plain-cid; peer: those of pool and rights, stages-nothing or overwrites-the-register',
      ],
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
      if (name === 'records') await simRecords(output, signal, flags)
      else if (name === 'pins') await simPins(output, signal, flags)
      else if (name === 'peer' || name === 'folders' || name === 'pool' || name === 'rights')
        await simPeers(name, output, signal, flags)
      else if (name === 'members') await simMembers(output, signal, flags)
      else if (name === 'network') await simNetwork(output, signal, flags)
      else if (name === 'lookup') await simLookup(output, signal, flags)
      else if (name === 'sweep') await simSweep(output, signal, flags)
      else if (name === 'scale') await simScale(output, signal, flags)
      else if (name === 'groups') await simGroups(output, signal, flags)
      else
        throw new NodeError(
          'REQUEST_INVALID',
          `there is no simulation '${name}'; there are 'peer', 'records', 'pins', 'folders', 'pool', 'rights', 'members', 'network', 'lookup', 'sweep', 'scale' and 'groups'`,
        )
    },
  })

async function simRecords(output: Output, signal: AbortSignal, flags: Record<string, unknown>): Promise<void> {
  const { startPeer } = await import('../../sim/records/peer.ts')
  const { recordBugs } = await import('../../sim/records/injected-bugs.ts')
  const { runRecords, recordsStoryOf } = await import('../../sim/records/run.ts')
  const { runSeeds } = await import('../../sim/seeds.ts')
  const bug = bugOf(flags, recordBugs)
  const { peers, steps, ...range } = rangeOf(flags)
  const report = await runSeeds({
    ...range,
    run: (seed, { isVerbose }) =>
      runRecords((ports) => startPeer(ports, { copies: 3, bug }), {
        seed,
        peers,
        steps,
        disksLie: bug === 'ack-before-fsync',
        isVerbose,
      }),
    storyOf: recordsStoryOf,
    replayOf: (seed) => replayOf('records', { seed, peers, steps, bug }),
    signal,
    say: (sentence) => output.say(sentence),
  })
  await tell(output, report)
}

async function simPins(output: Output, signal: AbortSignal, flags: Record<string, unknown>): Promise<void> {
  const { isTrash, pinOf } = await import('../../pins/pin.ts')
  const { startPinPeer } = await import('../../sim/pins/peer.ts')
  const { pinBugs, pinsWithBug } = await import('../../sim/pins/injected-bugs.ts')
  const { pinsStoryOf, runPins } = await import('../../sim/pins/run.ts')
  const { runSeeds } = await import('../../sim/seeds.ts')
  const bug = bugOf(flags, pinBugs)
  const spoil = pinsWithBug(bug)
  const reading = { pinOf, isTrash }
  const { peers, steps, ...range } = rangeOf(flags)
  let moved = { bytes: 0, needed: 0, most: 0 }
  const report = await runSeeds({
    ...range,
    run: (seed, { isVerbose }) =>
      runPins((ports, graceMs) => startPinPeer(ports, { ...reading, copies: 3, graceMs, spoil }), {
        seed,
        peers,
        steps,
        isVerbose,
      }),
    storyOf: pinsStoryOf,
    replayOf: (seed) => replayOf('pins', { seed, peers, steps, bug }),
    signal,
    say: (sentence) => output.say(sentence),
    onResult: ({ movedBytes, neededBytes }) => {
      const factor = neededBytes > 0 ? movedBytes / neededBytes : 0
      moved = {
        bytes: moved.bytes + movedBytes,
        needed: moved.needed + neededBytes,
        most: Math.max(moved.most, factor),
      }
    },
  })
  const factor = moved.needed > 0 ? moved.bytes / moved.needed : 0
  const explained = `moved ${factor.toFixed(2)} times the bytes that had to be, ${moved.most.toFixed(2)} times at most`
  await tell(output, { ...report, moved }, explained)
}

async function simPeers(
  name: PresetName,
  output: Output,
  signal: AbortSignal,
  flags: Record<string, unknown>,
): Promise<void> {
  const { presets } = await import('../../sim/peer/presets.ts')
  const { peerStoryOf, runPeers } = await import('../../sim/peer/run.ts')
  const { runSeeds } = await import('../../sim/seeds.ts')
  const preset: Preset = presets[name]
  const bug = preset.bugs.length > 0 ? bugOf(flags, preset.bugs) : undefined
  const { peers, steps, ...range } = rangeOf(flags, preset)
  if (peers < preset.peersMin)
    throw new NodeError('REQUEST_INVALID', `the simulation '${name}' needs at least ${preset.peersMin} peers`)
  const report = await runSeeds({
    ...range,
    run: (seed, { isVerbose }) => runPeers(name, { seed, peers, steps, bug, isVerbose }),
    storyOf: peerStoryOf,
    replayOf: (seed) => replayOf(name, { seed, peers, steps, bug }),
    signal,
    say: (sentence) => output.say(sentence),
  })
  await tell(output, report)
}

function rangeOf(
  flags: Record<string, unknown>,
  defaults = { peers: 5, steps: 200 },
): { peers: number; steps: number; seed: number; seeds: number } {
  const text = (flag: string, fallback: string) => (flags[flag] as string | undefined) ?? fallback
  return {
    peers: count('peers', text('peers', `${defaults.peers}`)),
    steps: count('steps', text('steps', `${defaults.steps}`)),
    seed: count('seed', text('seed', '1')),
    seeds: count('seeds', text('seeds', flags.seed === undefined ? '100' : '1')),
  }
}

function bugOf<P extends string>(flags: Record<string, unknown>, bugs: readonly P[]): P | undefined {
  const wanted = flags.bug ?? flags.plant
  if (flags.plant !== undefined && flags.plant !== wanted)
    throw new NodeError('REQUEST_INVALID', '--plant is another name for --bug: give only one of them')
  const bug = bugs.find((name) => name === wanted)
  if (wanted !== undefined && !bug)
    throw new NodeError('REQUEST_INVALID', `there is no bug '${wanted}' to inject; there are ${bugs.join(', ')}`)
  return bug
}

function replayOf(
  name: string,
  { seed, peers, steps, bug }: { seed: number; peers: number; steps: number; bug: string | undefined },
): string {
  const injected = bug === undefined ? '' : ` --bug ${bug}`
  return `potluck sim ${name} --seed ${seed} --peers ${peers} --steps ${steps}${injected}`
}

async function tell(output: Output, report: SeedsReport & { moved?: unknown }, more?: string): Promise<void> {
  const { seeds, failures, operations, acknowledged, faults, simulatedHours, seconds } = report
  const ran = `${seeds} seeds, ${operations} operations (${acknowledged} acknowledged), ${faults} faults, ${simulatedHours.toFixed(1)} simulated hours in ${formatTime(seconds * 1000)}`
  const held = failures.length === 0 ? 'every promise held' : `${failures.length} failed`
  for (const [checker, cases] of Object.entries(report.judged)) output.say(`${cases} cases judged: ${checker}`)
  await output.result(report, `${ran}: ${held}${more === undefined ? '' : `\n${more}`}`)
  if (failures.length === 0) return
  throw new NodeError(
    'SIMULATION_FAILED',
    `${failures.length} of ${seeds} seeds failed; again with: ${failures[0]!.replay}`,
  )
}

function count(what: string, text: string): number {
  const value = Number(text)
  if (!Number.isInteger(value) || value < 1)
    throw new NodeError('REQUEST_INVALID', `'${text}' is not a number of ${what}`)
  return value
}

async function simMembers(output: Output, signal: AbortSignal, flags: Record<string, unknown>): Promise<void> {
  const { startMember } = await import('../../sim/records/peer.ts')
  const { simulateMembers } = await import('../../sim/traffic.ts')
  const sizes = ((flags.members as string | undefined) ?? '5,20,50,100,200,500').split(',')
  const points = await simulateMembers(startMember, {
    sizes: sizes.map((size) => count('members', size)),
    seed: 1,
    signal,
    say: (sentence) => output.say(sentence),
  })
  const heads = [
    'members',
    'B/s each',
    'B/s busiest',
    'connections',
    'most',
    'pings B/s each',
    'joined in s',
    'at rest in s',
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
  const lines = [heads, ...rows].map((row) => row.map((cell) => String(cell).padStart(15)).join(''))
  const explained =
    'all join, 50 at a time; sent by each member in a minute at rest, when the news of that are told, headers included, and by libp2p to keep its connections alive; then one machine loses power: when others think it dead'
  await output.result({ points }, `${lines.join('\n')}\n${explained}`)
}
