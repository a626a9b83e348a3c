// Runs the `claims` preset. Users work under faults, and at random moments a machine is asked whether a loss would be
// survived; the first positive answer is tested. If there is none, the faults end, the advice of `status` is followed
// until no finding is left, and the question is asked again. Some runs end with the test in survivor.ts instead.
//
// The cluster is a *household* of one or two laptops and a NAS, and a *friend* whose machine keeps an off-site copy.

import type { FindingInfo } from '../../../api/findings.ts'
import { hourMs } from '../../../base/quantities.ts'
import { storeTimes } from '../../../content/store/limits.ts'
import { mayFailUnderFaults } from '../expected-failure.ts'
import { addDisks, loseDisk } from '../peer/data-disks.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { World } from '../peer/world.ts'
import { pick } from '../random.ts'
import { pairsOf } from './features.ts'
import { checkerOf, claimKinds, isClaimed, testClaim } from './loss.ts'
import { addSecondLaptop, inviteChecker } from './second-laptop.ts'
import { survivorChecker, testSurvivor } from './survivor.ts'
import { type ClaimsWorkload, folder } from './workload.ts'

const checkers = {
  advice: 'following the advice ends a finding',
  quiet: 'a household without findings has no problem and no risk',
  snapshots: 'an acknowledged snapshot keeps its files',
  lapse: 'the end of the off-site copy is a problem',
} as const

const calmMs = 30_000
/** The number of fault-free waits of `calmMs` after which a remaining finding counts as permanent. */
const calmRoundsMax = 8
const roomyBytes = 100e9
/** The phases of user work under faults, and the chance that a machine is asked after each. */
const faultyPhases = 2
const askingChance = 0.4

export class ClaimsRun {
  readonly #world: World
  readonly #workload: ClaimsWorkload
  readonly #runUserSteps: (steps: number) => Promise<void>
  #hasLostDisk = false
  /** True if the friend stopped providing space while it stored a private folder. */
  #hasOffSiteCopyEnded = false

  constructor(world: World, workload: ClaimsWorkload, work: (steps: number) => Promise<void>) {
    this.#world = world
    this.#workload = workload
    this.#runUserSteps = work

    // List every checker and every pair of features in the report, even if it gets no cases.
    const names = [
      ...claimKinds.map(checkerOf),
      ...Object.values(checkers),
      inviteChecker,
      survivorChecker,
      ...pairsOf(),
    ]
    for (const name of names) world.judged.add(name, 0)
  }

  async live(steps: number): Promise<void> {
    const { random, cluster, faults } = this.#world
    const { features } = this.#workload
    const stepsPerPhase = Math.ceil(steps / (1 + faultyPhases))

    // The first phase has no faults.
    if (features.disks === 'several disks') {
      for (const peer of cluster.peers) await this.#runUntilDone(addDisks(this.#world, peer))
    }
    await this.#runUserSteps(stepsPerPhase)
    if (features.second) await addSecondLaptop(this.#world, this.#workload)

    await this.#injectFaults()
    for (let phase = 0; phase < faultyPhases; phase++) {
      await this.#runUserSteps(stepsPerPhase)

      const asksNow = features.ending !== 'single survivor' && random.unit() < askingChance
      if (!asksNow) continue

      const isTested = await this.#askAndTestClaim(pick(random, [0, 2_000, 20_000]))
      if (isTested) return
    }

    // No claim was tested, so end the faults and let the household recover.
    cluster.fabric.unplugged.clear()
    faults.heal()
    await cluster.time.run(600_000, () => faults.areAllUp && this.#workload.isIdle)

    // Write a file, since machines give no assurances about an empty folder.
    await this.#runUntilDone(this.#workload.edit(this.#workload.laptop))
    const isResolved = await this.#followAdvice()
    await this.#checkSnapshots()
    if (!isResolved || this.#world.judged.findings.length > 0) return

    const isTested = features.ending === 'single survivor' && (await testSurvivor(this.#world, this.#workload))
    if (!isTested) await this.#askAndTestClaim(0)
  }

  /** Checks that snapshots keep their files. Skipped after the loss of a disk, which may have had the only copy. */
  async #checkSnapshots(): Promise<void> {
    const { laptop, snapshots, incomplete } = this.#workload
    if (this.#hasLostDisk || snapshots.size === 0) return

    const listing = programOf(laptop).peer.folders.snapshots(folder.name)
    const listedSnapshots = (await this.#runUntilDone(Array.fromAsync(listing))) ?? []
    for (const label of snapshots.keys()) {
      const found = listedSnapshots.find((snapshot) => snapshot.label === label)
      const isIntact = found !== undefined && (!found.lostFiles || incomplete.has(label))
      const what = found ? `lacks ${found.lostFiles} files` : 'is gone'
      this.#world.judged.check(checkers.snapshots, isIntact, `the snapshot ${label} ${what}`)
    }
  }

  async #injectFaults(): Promise<void> {
    const { cluster, random } = this.#world
    const { features, friend, laptop } = this.#workload

    if (features.friend === 'friend away') this.#cutOff(friend)
    if (random.unit() < 0.3) this.#cutOff(laptop)

    if (features.friend === 'friend quits') {
      this.#hasOffSiteCopyEnded = features.secrecy === 'private'
      this.#setCapacity(friend, 0)
    }
    if (features.sleepers) this.#sleepBriefly(laptop)

    // Choose a machine to lose an added disk. Exclude the second laptop, which has none.
    const running = cluster.running().filter((peer) => peer !== this.#workload.second?.peer)
    if (features.disks !== 'several disks' || running.length === 0) return

    this.#hasLostDisk = true
    loseDisk(this.#world, pick(random, running))
    // Give the periodic disk check time to detect the loss.
    await cluster.time.run(10 * storeTimes.diskCheckMs)
  }

  #cutOff({ name, machine }: Peer): void {
    const { cluster, history } = this.#world
    history.event(`${name} is cut off`)
    cluster.fabric.unplugged.add(machine)
    cluster.fabric.changed()
  }

  #sleepBriefly(peer: Peer): void {
    const { cluster, history, random } = this.#world
    history.event(`${peer.name} sleeps`)
    cluster.sleep(peer)
    cluster.time.schedule(60_000 * random.unit(), () => cluster.wake(peer))
  }

  /**
   * After `afterMs`, asks a random machine whether a loss would be survived. If it says so, tests that and returns
   * true.
   */
  async #askAndTestClaim(afterMs: number): Promise<boolean> {
    const { cluster, random, users } = this.#world
    await cluster.time.run(afterMs)
    await cluster.time.run(60_000, () => this.#workload.isIdle)

    const candidates = users.awake().filter((peer) => programOf(peer).folderOf(folder))
    if (candidates.length === 0 || !this.#workload.isIdle) return false

    const peer = pick(random, candidates)
    // Try every kind of claim, starting with a random one.
    const first = Math.floor(random.unit() * claimKinds.length)
    const kinds = [...claimKinds.slice(first), ...claimKinds.slice(0, first)]
    for (const kind of kinds) {
      if (!users.awake().includes(peer)) continue
      const isAssured = await this.#runUntilDone(isClaimed(this.#workload, peer, kind))
      if (!isAssured) continue

      const isStillRunning = Boolean(peer.run?.program)
      if (!isStillRunning) return false

      await testClaim(this.#world, this.#workload, peer, kind)
      return true
    }
    return false
  }

  /** Follows the advice of `status`. False if a finding remains, for example because content is permanently lost. */
  async #followAdvice(): Promise<boolean> {
    const { cluster, judged } = this.#world
    const roundsByCause = new Map<string, number>()
    const { laptop } = this.#workload

    for (;;) {
      await cluster.time.run(calmMs)
      this.#workload.observe(cluster.running())
      const { findings = [], problems = [] } = (await this.#runUntilDone(programOf(laptop).peer.status()))!
      if (findings.some(({ cause }) => cause === 'offSiteEnded')) this.#checkLapseIsProblem(problems)

      const [firstFinding] = findings
      if (!firstFinding) break

      const rounds = roundsByCause.get(firstFinding.cause) ?? 0
      if (rounds >= calmRoundsMax) {
        this.#judgePermanentFinding(firstFinding)
        return false
      }

      roundsByCause.set(firstFinding.cause, rounds + 1)
      // If the finding persists, skip ahead an hour, because some work is retried only hourly.
      if (rounds >= calmRoundsMax / 2) cluster.skip(hourMs)
      if (firstFinding.remedy) await this.#follow(firstFinding)
    }

    judged.add(checkers.advice, roundsByCause.size)
    await this.#checkQuiet()
    return true
  }

  #checkLapseIsProblem(problems: readonly { kind: string }[]): void {
    const isProblem = problems.some(({ kind }) => kind === 'copies')
    const sentence = 'status lists the end of the off-site copy as a finding, but not as a problem'
    this.#world.judged.check(checkers.lapse, isProblem, sentence)
  }

  /**
   * A finding that outlasts its advice fails the run. The exception is lost content, if a disk was lost or the folder
   * is lean or partial. In such a folder, an edit destroys the previous content if it has not been replicated yet.
   */
  #judgePermanentFinding({ loss, message, mend: advice }: FindingInfo): void {
    const { use } = this.#workload.features
    const mayLose = this.#hasLostDisk || use === 'lean' || use === 'partial'
    // `loss` names the further failure that would destroy the data, so 'none' means that it is gone.
    const isLostAlready = loss === 'none'
    if (mayLose && isLostAlready) return

    this.#world.judged.check(checkers.advice, false, `${message}; ${advice ?? 'no advice'}`)
  }

  async #follow({ remedy }: FindingInfo): Promise<void> {
    const workload = this.#workload
    if (remedy?.action === 'makePrivate') await this.#runUntilDone(workload.convert())
    if (remedy?.action === 'printKit') await this.#runUntilDone(workload.print('kit'))
    if (remedy?.action === 'giveSpace' && workload.friend.capacity < roomyBytes)
      this.#setCapacity(workload.friend, roomyBytes)
    if (remedy?.action === 'keepWhole' && workload.machines.get(workload.laptop.name).role !== 'bare')
      await this.#runUntilDone(programOf(workload.laptop).configure(folder, 'whole').catch(mayFailUnderFaults))
  }

  /** Called once `status` has no findings. Checks that its problems and the risk report fall silent too. */
  async #checkQuiet(): Promise<void> {
    const { cluster, judged } = this.#world
    const { laptop, friend } = this.#workload
    const isExpected = (problem: string): boolean => this.#hasLostDisk && (problem === 'disk' || problem === 'rot')
    let alarms: string[] = []

    for (let round = 0; round < calmRoundsMax; round++) {
      const { peer } = programOf(laptop)
      const { problems = [] } = (await this.#runUntilDone(peer.status()))!
      const { findings } = (await this.#runUntilDone(peer.overview.risk(undefined, { zone: laptop.machine.zone })))!

      const unexpected = problems.filter(({ kind }) => !isExpected(kind))
      // The severity 'access' means that no data would be lost.
      const risks = findings.filter(({ severity }) => severity !== 'access')
      alarms = [
        ...unexpected.map(({ message }) => message),
        ...risks.map((risk) => `'risk home' finds ${JSON.stringify(risk)}`),
      ]
      if (alarms.length === 0) break
      await cluster.time.run(calmMs)
    }

    // If the friend has quit, alarms are expected. If it stored a private folder, a finding should have remained too.
    if (friend.capacity === 0) {
      judged.check(
        checkers.lapse,
        !this.#hasOffSiteCopyEnded,
        'the friend offers no space, but status reports no finding',
      )
    } else {
      judged.check(checkers.quiet, alarms.length === 0, alarms.join('; '))
    }
  }

  /** Sets the capacity and restarts the peer, since a simulated machine reads its capacity only at startup. */
  #setCapacity(peer: Peer, capacity: number): void {
    const { cluster, history, faults, users } = this.#world
    history.event(`${peer.name} sets its capacity to ${capacity}`)
    Object.assign(peer, { capacity })
    cluster.crash(peer, { power: false })
    users.abandon(peer)
    faults.start(peer)
  }

  /**
   * Runs the simulation until `question` settles, and returns its result. Returns undefined if it is still pending
   * after three minutes, for example because its machine crashed.
   */
  async #runUntilDone<T>(question: Promise<T>): Promise<T | undefined> {
    let isOver = false
    const asked = question.finally(() => {
      isOver = true
    })
    await this.#world.cluster.time.run(180_000, () => isOver)
    return isOver ? await asked : undefined
  }
}
