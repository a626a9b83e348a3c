// The records that a `RecordFollower` sees, with real versions and answers that the test chooses.
import { silentLog } from '../../src/base/log.ts'
import { parseVersion, signWrites } from '../../src/content/records/encoding.ts'
import { KnownRecords } from '../../src/content/records/known-records.ts'
import { foundOf } from '../../src/content/records/results.ts'
import { emptySet, issue } from '../../src/content/records/version.ts'
import { Inconclusive } from '../../src/core/inconclusive.ts'
import { simulatedSigner } from '../../src/lab/sim/proofs.ts'
import { MemoryTable } from './table.ts'

let writeCount = 0

/** The record after a write that replaces `after`. Each write comes from a store of its own. */
export function written(key, value, { after = foundOf(key, emptySet), atMs = 0 } = {}) {
  const id = `write ${++writeCount}`
  const [write] = signWrites(simulatedSigner('admin'), [{ key, value, id, context: parseVersion(after.context), atMs }])
  return foundOf(key, issue(after.set, write, { store: id, count: 1 }))
}

/** Lists `answer` in pages of ten. `attendance` is `all`, `most`, `few` or `self`. */
export class FollowedRecords {
  answer = []
  attendance = 'all'
  pages = 0
  nowMs = 0
  table = new MemoryTable()
  clock = { monotonicMs: () => this.nowMs, nowMs: () => this.nowMs }

  constructor() {
    this.restart()
  }

  restart() {
    this.known = new KnownRecords({ clusterTable: this.table, clock: this.clock, log: silentLog })
  }

  watch(_prefix, listener) {
    this.notify = listener
    return () => {}
  }

  onGap(listener) {
    this.reportGap = listener
    return () => {}
  }

  async listVersions(_prefix, { after }) {
    this.pages++
    const rest = this.answer.filter(({ key }) => key > after).sort((a, b) => (a.key < b.key ? -1 : 1))
    const entries = rest.slice(0, 10)
    const next = rest.length > 10 ? entries.at(-1).key : undefined

    const page = { entries, next, isComplete: this.attendance === 'all', isUnwitnessed: this.attendance === 'self' }
    return this.attendance === 'few' ? new Inconclusive(page, new Error('too few answered')) : page
  }
}
