// The simulation's clock, for tests of one machine: time stands still until the test moves it, and every run is the same. It
// can wait for code that only awaits promises and timers of this clock, not for sockets or disks.
import { PeerClock, SimulatedTime, startWallMs } from '../../src/lab/sim/clock.ts'

const monthMs = 30 * 24 * 3_600_000

export class VirtualClock extends PeerClock {
  readonly time: SimulatedTime

  constructor({ nowMs = startWallMs }: { nowMs?: number } = {}) {
    const time = new SimulatedTime()
    super(time, { skewMs: nowMs - startWallMs })
    this.time = time
  }

  /** Lets promises settle without time passing. */
  settle(): Promise<void> {
    return this.time.settle()
  }

  /** Moves time forward; timers fire on the way, each at its own time, those that they start included. */
  async advance(byMs: number): Promise<void> {
    await this.time.run(byMs)
  }

  /** Moves time forward until the promise settles, and gives what it gives. */
  until<T>(promise: Promise<T>, withinMs = monthMs): Promise<T> {
    return this.time.until(promise, withinMs)
  }
}
