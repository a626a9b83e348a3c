// Simulates a year of a household. On a given number of days, machines wake and sleep, users save files, and the NAS
// receives a backup at night. After each change, only the next minute or so is simulated, or the time until the cluster
// settles; the rest of those days and all other days are skipped. Each year has one holiday, one NAS outage of several
// days, and one disk failure.

import { dayMs, hourMs } from '../../../base/quantities.ts'
import type { Alert } from '../../../peer/node/observer.ts'
import { addDisks, killDisk } from '../peer/data-disks.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import type { World } from '../peer/world.ts'
import { pick } from '../random.ts'
import type { HouseholdWorkload } from './workload.ts'

/** Long enough for machines to notice that another is absent, and to stop waiting for its restart. */
const noticeMs = 50_000
const limitMs = 600_000
/**
 * The longest single skip. It is short enough that no member concludes that it was away too long to trust its records.
 */
const skipMostMs = 27 * dayMs

export class Year {
  readonly #world: World
  readonly #home: HouseholdWorkload
  readonly #cluster: Stage['cluster']

  constructor(world: World, home: HouseholdWorkload) {
    this.#world = world
    this.#home = home
    this.#cluster = world.cluster
  }

  async live(days: number): Promise<void> {
    const { random, judged } = this.#world
    const events = [() => this.#holiday(), () => this.#deadNas(), () => this.#deadDisk()]
    const eventDays = events.map(() => Math.floor(random.unit() * days))

    await this.#runUntilDone(addDisks(this.#world, this.#home.nas))
    await this.#settle()

    for (let day = 0; day < days; day++) {
      await this.#day()
      for (const [at, event] of events.entries()) {
        if (eventDays[at] === day) await event()
      }
      if (judged.findings.length > 0) return

      // Skip ahead to this day's place in the year.
      const elapsedMs = ((day + 1) / days) * 365 * dayMs
      const skipsMs = skipsFor(elapsedMs - this.#cluster.skippedMs)
      if (skipsMs.length > 0) await this.#settleForSkip()
      for (const skipMs of skipsMs) await this.#skipAndRun(skipMs)
    }
    await this.#checkAll()
  }

  async #day(): Promise<void> {
    const { random } = this.#world
    const home = this.#home

    const awake = home.sleepers.filter(() => random.unit() < 0.6)
    await this.#onlyAwake(awake)
    for (const peer of home.laptops) {
      if (awake.includes(peer)) await this.#runUntilDone(home.save(peer))
    }

    await this.#skipAndRun(14 * hourMs)
    await this.#onlyAwake([])
    await this.#skipAndRun(10 * hourMs)

    await this.#runUntilDone(home.backUp())
    if (random.unit() < 0.3) await this.#runUntilDone(home.checkObjects(home.nas))
    this.#world.judged.add('sleep raises no alert')
  }

  /** Nobody writes for 13 days. One machine is off all that time, and the others come and go. */
  async #holiday(): Promise<void> {
    const { random, judged, history } = this.#world
    await this.#settleForSkip()
    const before = this.#home.holdings()
    const absent = pick(random, this.#home.sleepers)

    const checkNothingMoved = async (): Promise<void> => {
      await this.#collectGarbage()
      const after = this.#home.holdings()
      const [moved] = after.symmetricDifference(before)
      const change = after.has(moved!) ? 'copy added' : 'copy dropped'
      judged.check('sleep alone moves no data', !moved, `${change}: ${moved}`)
    }

    history.event(`${absent.name} is on holiday`)
    for (const days of [1, 5, 7]) {
      const awake = this.#home.sleepers.filter((peer) => peer !== absent && random.unit() < 0.6)
      await this.#onlyAwake(awake)
      await this.#skipAndRun(days * dayMs)
      await checkNothingMoved()
    }

    await this.#settle()
    await checkNothingMoved()
  }

  /** The NAS's power supply fails, and is replaced after two days. */
  async #deadNas(): Promise<void> {
    const { random, judged, history } = this.#world
    const home = this.#home
    await this.#settleForSkip()

    history.event('the NAS is dead')
    home.alerts.failureBegins()
    this.#cluster.crash(home.nas, { power: true })
    await this.#expectAlerts(home.sleepers, 'absent')

    const before = home.holdings(home.sleepers)
    await this.#runUntilDone(home.save(pick(random, home.laptops)))
    await this.#skipAndRun(2 * dayMs)

    const wanted = Math.min(home.settingsOf(home.nas).copies!, home.sleepers.length)
    await this.#cluster.time.run(limitMs, () => home.shortOn(home.sleepers, wanted).length === 0)
    await this.#collectGarbage()

    const [shortBlock] = home.shortOn(home.sleepers, wanted)
    const [dropped] = before.difference(home.holdings())
    judged.check('without voters, copies are added', shortBlock === undefined, `block ${shortBlock} lacks copies`)
    judged.check('without voters, no copy is dropped', !dropped, `copy dropped: ${dropped}`)
    home.checkFiles()

    history.event('the NAS is back')
    await this.#checkRecovery()
  }

  /**
   * One of the NAS's two added disks dies. Its blocks are rebuilt on the remaining disks before the dead disk is
   * replaced.
   */
  async #deadDisk(): Promise<void> {
    const { nas, alerts } = this.#home
    await this.#settle()

    alerts.failureBegins()
    const path = killDisk(this.#world, nas) as string
    await this.#expectAlerts(this.#cluster.peers, 'disk')

    await this.#checkAll()
    await this.#runUntilDone(programOf(nas).peer.disks.remove(path, { lost: true }))
    await this.#runUntilDone(addDisks(this.#world, nas))
    await this.#checkRecovery()
  }

  async #expectAlerts(peers: readonly Peer[], kind: Alert['kind']): Promise<void> {
    const { alerts } = this.#home
    await this.#cluster.time.run(3 * noticeMs, () => peers.every((peer) => alerts.has(peer, kind)))
    for (const peer of peers) {
      const sentence = `${peer.name} has no alert '${kind}'`
      this.#world.judged.check('every failure raises an alert', alerts.has(peer, kind), sentence)
    }
  }

  async #checkRecovery(): Promise<void> {
    const { alerts } = this.#home
    await this.#checkAll()
    await this.#cluster.time.run(limitMs, () => alerts.isQuiet)
    alerts.failureEnds()
  }

  async #checkAll(): Promise<void> {
    const home = this.#home
    await this.#settle()
    home.checkFiles()

    await this.#runUntilDone(home.checkObjects(pick(this.#world.random, this.#cluster.peers)))
    await this.#cluster.time.run(limitMs, () => home.shortOn([home.nas], 1).length === 0)
    const [missing] = home.shortOn([home.nas], 1)
    const sentence = `the NAS lacks block ${missing}`
    this.#world.judged.check('the NAS has a copy of everything', missing === undefined, sentence)
  }

  /** Wakes these sleepers, and suspends or shuts down the others. */
  async #onlyAwake(awake: readonly Peer[]): Promise<void> {
    const { random, history } = this.#world
    const names = awake.map(({ name }) => name).join(', ')
    history.event(`awake: ${names || 'only the NAS'}`)

    for (const peer of this.#home.sleepers) {
      if (awake.includes(peer)) {
        await this.#wake(peer)
      } else if (peer.run && !peer.run.clock.asleep) {
        if (random.unit() < 0.7) this.#cluster.sleep(peer)
        else await this.#runUntilDone(this.#cluster.stop(peer))
      }
    }
    await this.#cluster.time.run(noticeMs)
  }

  async #wake(peer: Peer): Promise<void> {
    if (peer.run) this.#cluster.wake(peer)
    else await this.#cluster.startAll([peer])
  }

  /** Wakes all machines, and waits until their work is done. */
  async #settle(): Promise<void> {
    const { peers } = this.#cluster
    this.#world.history.event('all machines are awake')
    for (const peer of peers) await this.#wake(peer)
    await this.#cluster.time.run(10_000)

    for (const peer of peers) {
      const waiting = programOf(peer).peer.wait({ timeoutMs: limitMs / 2 })
      const failure = await this.#runUntilDone(waiting.then(() => undefined).catch((error: Error) => error.message))
      this.#world.judged.check('the household catches up', !failure, `${peer.name}: ${failure}`)
    }
  }

  /** Settles, and also runs the hourly work, so that days can be skipped afterwards. */
  async #settleForSkip(): Promise<void> {
    await this.#settle()
    await this.#skipAndRun(2 * hourMs)
    await this.#collectGarbage()
  }

  async #skipAndRun(ms: number): Promise<void> {
    this.#cluster.skip(ms)
    // After a skip of days, all proofs are outdated. Allow time to renew them, or they would appear outdated throughout
    // the next skip.
    await this.#cluster.time.run(ms < dayMs ? 15_000 : noticeMs)
  }

  async #collectGarbage(): Promise<void> {
    for (const peer of this.#cluster.running()) {
      if (!peer.run!.clock.asleep) await this.#runUntilDone(programOf(peer).peer.gc())
    }
  }

  #runUntilDone<T>(work: Promise<T>): Promise<T> {
    return this.#cluster.time.until(work, limitMs)
  }
}

/** Divides a period into skips of at most `skipMostMs`. A remainder of up to a day is left out. */
function skipsFor(periodMs: number): number[] {
  const skipsMs: number[] = []
  for (let leftMs = periodMs; leftMs > dayMs; leftMs -= skipMostMs) skipsMs.push(Math.min(leftMs, skipMostMs))
  return skipsMs
}
