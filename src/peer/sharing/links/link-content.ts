// Fetches the content that a link shows, and keeps it on this machine under a root of its own. Garbage collection then
// leaves it alone, and the link works while other machines are offline.

import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { LongOptions } from '../../../api/operation.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { isLocalFailure, loggedUnlessAborted } from '../../../base/failures.ts'
import type { Setback } from '../../../base/setbacks.ts'
import { completeRef } from '../../ground/pins/withheld-blocks.ts'
import { NodeError } from '../../home/errors.ts'
import type { Admitted, Selected, SelectOptions } from '../gate/gate.ts'
import type { Link } from './link-table.ts'
import { isGone, type LinkTargets, rootNameOf, type StoredLinks } from './link-targets.ts'
import type { LinksDeps } from './links-deps.ts'

/** What a link's REF resolves to now. */
interface FetchedContent {
  shown: CID
  isFolder: boolean
  /** The REF names a pin. */
  isPinned: boolean
  /** The content is in a private folder. */
  isPrivate: boolean
  describe: Selected['describe']
}

type ContentDeps = Pick<LinksDeps, 'gate' | 'store' | 'servedContent' | 'pinning' | 'log'>

export class LinkContent {
  readonly #deps: ContentDeps
  readonly #links: StoredLinks
  readonly #targets: LinkTargets
  /** By secret, the links whose last update failed. */
  readonly #setbacks = new Map<string, Setback>()

  constructor(deps: ContentDeps, links: StoredLinks, targets: LinkTargets) {
    this.#deps = deps
    this.#links = links
    this.#targets = targets
  }

  /** Updates a link's content. If that fails, as when other machines are offline, the link keeps its old content. */
  async update(link: Link, signal: AbortSignal): Promise<void> {
    // Read the link again after the fetch, because it may get its ticket or follow a rename meanwhile.
    const fetching = this.fetch(link, link, { signal }, async ({ shown, isFolder }) => ({
      ...(this.#links.find(link.secret) ?? link),
      shown,
      isFolder,
    }))
    const noteIfGone = async (error: unknown): Promise<void> => {
      if (codeOf(error) === 'CONTENT_DENIED') return
      if (!isGone(error)) throw error
      await this.#targets.storeFindings(link, { wasGone: true })
    }

    try {
      await fetching.catch(noteIfGone)
      this.#setbacks.delete(link.secret)
    } catch (error) {
      loggedUnlessAborted(this.#deps.log, 'update the content of a link', signal)(error)
      this.#setbacks.set(link.secret, setbackOf(link, error))
    }
  }

  hasFailed({ secret }: Pick<Link, 'secret'>): boolean {
    return this.#setbacks.has(secret)
  }

  /** The failed updates of the links that still work. */
  setbacks(): Setback[] {
    for (const secret of this.#setbacks.keys()) {
      if (!this.#links.find(secret)) this.#setbacks.delete(secret)
    }
    return [...this.#setbacks.values()]
  }

  /**
   * Fetches the current content of a new or existing link. `linkFor` builds the link that shows this content. That link
   * and the root that protects the content are then stored together.
   */
  fetch(
    before: Link,
    argument: Omit<Admitted, typeof Symbol.dispose>,
    { linked, ...options }: LongOptions & Pick<SelectOptions, 'linked'>,
    linkFor: (found: FetchedContent) => Promise<Link>,
  ): Promise<Link> {
    const { gate, store } = this.#deps
    const { secret, ref, shown } = before
    const isNew = !shown

    // An existing link may resolve only to the folder or name that it was made for. A new one takes what is found.
    const stored = isNew ? undefined : this.#links.table.get(secret)
    const lookup = this.#targets.lookupFor(stored)
    const { restrict, opensPrivate } = lookup

    return gate.read(argument, { ...options, restrict, opensPrivate }, async (passage) => {
      const { content, resolved, signal } = passage

      // `doubt` is set if members that did not answer may have that folder or name.
      if (!isNew && resolved.doubt) throw resolved.doubt
      await this.#targets.storeFindings(before, { source: lookup.found })

      const { cid, type, describe, findings } = await this.#targets.select(before, lookup, passage, { linked })
      if (type !== 'file' && type !== 'directory')
        throw new NodeError(
          'REQUEST_INVALID',
          `'${ref}' is neither a file nor a directory, so it cannot be shared with a link`,
        )

      // A private folder has a store of its own.
      const { pins } = resolved.space?.store ?? store
      const isAlreadyKept = cid.equals(shown) && cid.equals(pins.kept(rootNameOf(before)))
      if (!isAlreadyKept) {
        await content.fetchDag(cid, { signal })
        await completeRef(this.#deps.pinning(), resolved, { cid, signal })
        await this.#deps.servedContent.withhold(cid, { signal })
      }

      const isPinned = resolved.isPinned === true
      const isPrivate = resolved.space !== undefined
      const built = await linkFor({ shown: cid, isFolder: type === 'directory', isPinned, isPrivate, describe })
      const link = isNew ? { ...built, ...findings } : built

      // Store new content, except that a link that was removed meanwhile must not come back.
      const mustStore = !isAlreadyKept && (isNew || this.#links.find(secret) !== undefined)
      if (mustStore) {
        const rows = this.#links.table.storing({ ...link, wasGone: undefined })
        await pins.keep(rootNameOf(link), cid, { rows })
      }

      // The target exists, even if an earlier lookup found it gone and its content is the same as before.
      await this.#targets.storeFindings(link, { wasGone: undefined })

      return link
    })
  }
}

function setbackOf({ ref, madeMs }: Link, error: unknown): Setback {
  return {
    subject: `link ${madeMs} ${ref}`,
    what: `the link to ${ref} is not updated: ${sentenceOf(error)}`,
    mend: `it is tried again automatically; '${commands.linkLs()}' lists the links`,
    summary: 'the content of a link is not updated',
    cause: isLocalFailure(error) ? 'local' : 'network',
  }
}
