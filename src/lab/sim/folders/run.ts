// `sim filesystems`: users work in one folder on machines with random file systems, while programs stop and power
// fails. Only the sync engines run, so a seed is much cheaper than in `sim folders`.

import type { CID } from 'multiformats/cid'
import type { Random } from '../../../base/random.ts'
import { withRoundedId } from '../../../folders/disk/moves/local/renames.ts'
import { Origins } from '../../../folders/disk/scan/origins.ts'
import { contentsSince } from '../../../folders/map/contents.ts'
import type { FolderDisk } from '../../../folders/types.ts'
import { Judged } from '../judged.ts'
import { PeerHistory } from '../peer/users.ts'
import { fork, pick } from '../random.ts'
import type { RunOptions, RunResult } from '../run.ts'
import { UserActions } from './actions.ts'
import { differencesOf } from './ending.ts'
import { type EngineMachine, Engines } from './engines.ts'
import { MemoryFiles } from './memory-files.ts'

/** Injectable bugs. Each stays active until the returned object is disposed. */
const bugs = {
  // File IDs above 2^53 are rounded and still trusted.
  'rounds-file-ids': (): Disposable => {
    const { statAt } = MemoryFiles.prototype
    const { trustsId } = Origins.prototype
    Origins.prototype.trustsId = () => true
    MemoryFiles.prototype.statAt = function (path) {
      const stat = statAt.call(this, path)
      return stat && withRoundedId(stat)
    }
    return {
      [Symbol.dispose]() {
        Origins.prototype.trustsId = trustsId
        MemoryFiles.prototype.statAt = statAt
      },
    }
  },
}

type Bug = keyof typeof bugs
export const fileSystemBugs = Object.keys(bugs) as Bug[]

const pausesMs = [0, 5, 30, 100, 700, 3_000]
/**
 * The length of one round of `settle`, which exceeds the pause between two scans. Together, the rounds outlast the sync
 * engine's slowest timers: the longest retry, a rehash and the check of set-aside files.
 */
const roundMs = 60_000
const roundsMax = 25

export async function runFileSystems({
  seed,
  peers,
  steps,
  bug,
  isVerbose,
}: RunOptions & { bug?: Bug | undefined }): Promise<RunResult<PeerHistory>> {
  using _ = bug && bugs[bug]()
  const engines = new Engines({ seed, personalities: Array(peers).fill(undefined), isVerbose })
  const { time, machines, log } = engines
  const random = fork(engines.cluster.random)
  const history = new PeerHistory(() => time.nowMs)
  const actions = new UserActions(fork(random), time)

  for (const machine of machines) {
    history.end(history.begin(machine.peer.name, `has ${machine.disk.description}`))
    await engines.start(machine)
  }
  await time.run(1_000)

  for (let step = 0; step < steps; step++) {
    const machine = pick(random, machines)
    const description = actions.step(machine.disk)
    if (description) history.end(history.begin(machine.peer.name, legible(description)))
    await time.run(pick(random, pausesMs))
    await disturb(engines, random, history)
  }

  for (const machine of machines) {
    if (!machine.folder) await engines.start(machine)
  }
  const judged = await settle(engines)

  const findings = judged.findings.map((finding) => ({ ...finding, sentence: legible(finding.sentence) }))
  return {
    seed,
    findings,
    judged: judged.counts,
    history,
    log,
    digest: time.digest,
    events: time.fired,
    simulatedMs: time.nowMs,
  }
}

/** Starts a random machine if it is stopped. Otherwise may stop it, cut its power, or merge another state into it. */
async function disturb(engines: Engines, random: Random, history: PeerHistory): Promise<void> {
  const machine = pick(random, engines.machines)
  const other = pick(random, engines.machines)
  const chance = random.unit()
  const { name } = machine.peer

  if (!machine.folder) {
    history.event(`${name} starts`)
    await engines.start(machine)
  } else if (chance < 0.03) {
    history.event(`${name} stops`)
    await engines.stop(machine)
  } else if (chance < 0.08) {
    history.event(`${name} loses power`)
    engines.cluster.crash(machine.peer, { power: true })
  } else if (other !== machine && other.folder) {
    history.end(history.begin(name, `merges the state of ${other.peer.name}`))
    await engines.merge(machine, other)
  }
}

/** Lets time pass until no machine's state changes for a round and all checks pass, for at most `roundsMax` rounds. */
async function settle(engines: Engines): Promise<Judged> {
  const roots = (): string[] => engines.machines.map(({ folder }) => folder!.state.root)
  for (let round = 1; ; round++) {
    await engines.exchange()
    const before = roots()
    await engines.time.run(roundMs)

    const judged = new Judged()
    const states = new Set([...before, ...roots()])
    const isStill = judged.check('all have the same', states.size === 1, 'the folder states do not converge')
    if (isStill) await judge(engines, judged)
    if (judged.findings.length === 0 || round === roundsMax) return judged
  }
}

async function judge(engines: Engines, judged: Judged): Promise<void> {
  const { nodes, state } = engines.machines[0]!.folder!.state
  const textOf = (cid: CID): string => Buffer.from(engines.bytesOf(cid) ?? []).toString()
  const keptTexts = new Set(await Array.fromAsync(contentsSince(nodes, undefined, state), textOf))

  for (const machine of engines.machines) {
    const { peer, disk, folder } = machine
    const report: Report = (checker, caseCount, faults) => {
      judged.add(checker, caseCount)
      for (const fault of faults) judged.check(checker, false, `${peer.name} ${fault}`)
    }

    const status = folder!.disk.status()
    report(`${disk.personality} has all that it can store`, disk.tree.size, await differencesOf(folder!, disk))
    checkUserChanges(machine, keptTexts, report)
    checkAllIsShared(status, report)
  }
}

/** Counts the cases that a checker has evaluated on one machine, and records a finding for each fault. */
type Report = (checker: string, caseCount: number, faults: readonly string[]) => void

/** `keptTexts` has the contents of all files and versions in the folder's state. */
function checkUserChanges({ disk }: EngineMachine, keptTexts: ReadonlySet<string>, report: Report): void {
  const inventions = disk.inventions.map((what) => `reported ${what}`)
  report('only changes of users are reported', disk.checked, inventions)

  const losses = Array.from(disk.owed.difference(keptTexts), (text) => `has lost '${text}'`)
  report('no text is lost', disk.owed.size, losses)
}

function checkAllIsShared({ held, problems }: ReturnType<FolderDisk['status']>, report: Report): void {
  const holds = (held?.paths ?? []).map(({ path, reason }) => `holds ${path} as ${reason}`)
  const unshared = problems.map(({ path, why }) => `cannot share ${path}: ${why}`)
  report('nothing is held or unshared', 1, [...holds, ...unshared])
}

/** Escapes non-ASCII characters, since Unicode forms look alike, and abbreviates long names. */
function legible(text: string): string {
  return text
    .replace(/(.)\1{20,}/gu, (run, character) => `${character}*${run.length}`)
    .replace(/\P{ASCII}/gu, (character) => `\\u{${character.codePointAt(0)!.toString(16)}}`)
}
