// One-time events that the user should know about. Each raises one alert and may be shown by `status` for up to a week.
// The week starts when this machine first sees the event, because its author could backdate it.
import { list, message, row } from '../../../core/shapes.ts'
import { milliseconds, refuseStored, words } from './formats.ts'
import { problemLimits } from './limits.ts'
import type { Problem } from './problem.ts'
import { StoredRow } from './stored.ts'

const seen = list('notices', row('notice', { id: words, seenAtMs: milliseconds }), Number.POSITIVE_INFINITY)
const format = message(seen, { refuse: refuseStored })

export class Notices {
  readonly #row: StoredRow<ReturnType<typeof format.decode>>
  /** Maps each event's ID to the wall time at which this machine first saw it. */
  readonly #seen: Map<string, number>

  constructor(deps: ConstructorParameters<typeof StoredRow>[0]) {
    this.#row = new StoredRow(deps, 'notices', format)
    this.#seen = new Map(this.#row.read()?.map(({ id, seenAtMs }) => [id, seenAtMs]))
  }

  recent(events: readonly Problem[], nowMs: number): Problem[] {
    const isRecent = ({ id }: Problem): boolean => nowMs - (this.#seen.get(id) ?? nowMs) < problemLimits.noticeMs
    return events.filter(isRecent).slice(-problemLimits.problemsMax)
  }

  /** Passes the events not seen before to `announce`, and then stores them as seen. */
  async update(events: readonly Problem[], nowMs: number, announce: (news: Problem[]) => Promise<void>): Promise<void> {
    const news = events.filter(({ id }) => !this.#seen.has(id))
    if (news.length === 0) return

    await announce(news)
    for (const { id } of news) this.#seen.set(id, nowMs)
    await this.#row.write(Array.from(this.#seen, ([id, seenAtMs]) => ({ id, seenAtMs })))
  }
}
