// Tracks the requests that visitors of links have in progress. A request is aborted with LINK_ENDED when its link
// expires or is removed, or when the folder or name that the link follows is removed.
import { type Abortable, linkedController } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { NodeError } from '../../home/errors.ts'
import { linkTimes } from './limits.ts'
import type { Link } from './link-table.ts'
import type { LinkTargets, StoredLinks } from './link-targets.ts'

export class LinkVisits {
  readonly #deps: { clock: Clock }
  readonly #links: StoredLinks
  readonly #targets: LinkTargets
  /** The abort controllers of the requests in progress, by the link's secret. */
  readonly #requestsBySecret = new Map<string, Set<AbortController>>()

  constructor(deps: { clock: Clock }, links: StoredLinks, targets: LinkTargets) {
    this.#deps = deps
    this.#links = links
    this.#targets = targets
  }

  abortAll(secret: string): void {
    const ended = new NodeError('LINK_ENDED', 'this link has ended')
    for (const controller of this.#requestsBySecret.get(secret) ?? []) controller.abort(ended)
  }

  async run<T>(link: Link, { signal }: Abortable, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { clock } = this.#deps
    const { secret, expiresMs } = link
    const { controller, detach } = linkedController(signal)
    const end = () => controller.abort(new NodeError('LINK_ENDED', 'this link has ended'))
    const cancel = expiresMs === undefined ? () => {} : clock.timer(expiresMs - clock.nowMs(), end)

    const requests = this.#requestsBySecret.get(secret) ?? new Set()
    this.#requestsBySecret.set(secret, requests.add(controller))
    const stopWatching = this.#watchSource(link, end, controller)

    try {
      return await work(controller.signal)
    } finally {
      cancel()
      stopWatching()
      detach()
      requests.delete(controller)
      if (requests.size === 0) this.#requestsBySecret.delete(secret)
    }
  }

  /** Calls `onGone` if the folder or name that a link follows is removed. Returns a function that stops watching. */
  #watchSource({ secret, follows }: Link, onGone: () => void, { signal }: Abortable): () => void {
    if (!follows) return () => {}

    const { clock } = this.#deps
    let cancel: () => void
    const check = (): void => {
      cancel = clock.timer(linkTimes.freshMs, check)

      // Read the link again, because its folder may have been renamed.
      const link = this.#links.find(secret)
      if (!link?.source || this.#targets.isFolderOpen(link)) return

      this.#targets.shownBy(link, { signal }).catch((error: unknown) => {
        if (codeOf(error) === 'REF_NOT_FOUND') onGone()
      })
    }

    cancel = clock.timer(linkTimes.freshMs, check)
    return () => cancel()
  }
}
