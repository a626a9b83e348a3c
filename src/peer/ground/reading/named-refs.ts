// Finds the folder, name or pin label that a REF starts with (see refs.ts).
//
// Members that do not answer ("silent" members) can affect a lookup in two ways:
// - Nobody who answered knows a folder, name or label, but a silent member might. That is a *doubt*, usually an
//   `ExistenceUnknown` error. The search goes on, but its result is accepted only if that content is stored here.
// - Too few members answered to read a name's current value. See `PrefixSearch.#quorumError`.

import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { PinInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { advise } from '../../../base/suggestions.ts'
import { ExistenceUnknown } from '../../../content/records/errors.ts'
import type { Names } from '../../../content/records/names.ts'
import { acceptPartial, type Concluded, Inconclusive } from '../../../core/inconclusive.ts'
import { parseIpnsRef } from '../../../core/ipns-name.ts'
import { parseRef, type Ref } from '../../../core/ref.ts'
import { NodeError } from '../../home/errors.ts'

/** The resolvers for what the cluster itself has named. */
export interface ClusterResolvers {
  names: { get(...given: Parameters<Names['get']>): Promise<{ value: string | null }> }
  /** The root of a folder's current content. `path` is what the caller will read below it. */
  folder?: (name: string, options: Abortable & { path: readonly string[] }) => Promise<CID | undefined>
  /** Throws if the word begins with both a folder and a name. Without it, the longer is meant, or else the folder. */
  requireOneMeaning?: ((word: string, options: Abortable) => Promise<void>) | undefined
  /** The pins that have this label. */
  pinsLabeled?: (label: string, options: Abortable) => Promise<Concluded<Pick<PinInfo, 'cid' | 'since'>[]>>
  /** True for a root that is stored here. It is read even if silent members may have a better match for the REF. */
  isHere?: (root: CID) => boolean
}

export interface Match extends Ref {
  /** Set if silent members may have a folder, name or pin that takes precedence. */
  doubt?: Error
  /** The name or ID of the folder that the REF begins with. */
  folder?: string
}

/** Resolves the value of a name that is itself an IPNS name. */
type FollowIpns = (target: string) => Promise<Ref>

/** Runs a search, which adds its doubts to the list. If there are any, only a root that is stored here is accepted. */
async function searchWithDoubts(
  resolvers: ClusterResolvers | undefined,
  search: (doubts: Error[]) => Promise<Match | undefined>,
): Promise<Match | undefined> {
  const doubts: Error[] = []
  const found = await search(doubts)

  const [doubt] = doubts
  if (!doubt) return found
  if (found && resolvers?.isHere?.(found.root)) return { ...found, doubt }
  throw doubt
}

/** The folder, name or pin that the text starts with, if there is one. */
export function findByPrefix(
  text: string,
  resolvers: ClusterResolvers,
  followIpns: FollowIpns,
  options: Abortable,
): Promise<Match | undefined> {
  return searchWithDoubts(resolvers, (doubts) =>
    new PrefixSearch(resolvers, followIpns, doubts, options).longestMatch(text),
  )
}

/** The pin whose label the text starts with, if there is one. */
export function findPin(
  text: string,
  resolvers: ClusterResolvers | undefined,
  options: Abortable,
): Promise<Match | undefined> {
  return searchWithDoubts(resolvers, (doubts) => resolvePinLabel(text, resolvers, doubts, options))
}

/** One search for the longest prefix of a REF that is a folder or a name. */
class PrefixSearch {
  readonly #resolvers: ClusterResolvers
  readonly #followIpns: FollowIpns
  readonly #doubts: Error[]
  readonly #options: Abortable
  /**
   * Set once a prefix could not be read as a name for lack of a quorum. The search goes on, but may then end only in a
   * folder at a shorter prefix. Any other outcome throws this error.
   */
  #quorumError: unknown

  constructor(resolvers: ClusterResolvers, followIpns: FollowIpns, doubts: Error[], options: Abortable) {
    this.#resolvers = resolvers
    this.#followIpns = followIpns
    this.#doubts = doubts
    this.#options = options
  }

  /** Tries each prefix from the longest to the shortest, first as a folder and then as a name. Pin labels come last. */
  async longestMatch(text: string): Promise<Match | undefined> {
    const parts = text.split('/')

    for (let length = parts.length; length > 0; length--) {
      const name = parts.slice(0, length).join('/')
      const path = parts.slice(length)
      // The name of the file tree begins with a slash.
      if (name === '') break

      const root = await this.#readFolder(name, path).catch(this.#noteDoubt)
      if (root) return { root, path, folder: name }

      const value = (await this.#readName(name))?.value ?? null
      if (value === null) continue
      if (this.#quorumError) throw this.#quorumError

      // A folder of the same word has been looked for already, unless this search takes no folders.
      if (length > 1 || !this.#resolvers.folder) await this.#resolvers.requireOneMeaning?.(name, this.#options)

      const target = [value.trim(), ...path].join('/')
      if (isIpnsRef(target)) return await this.#followIpns(target)
      return this.#parseTarget(name, target)
    }

    if (this.#quorumError) throw this.#quorumError
    return await resolvePinLabel(text, this.#resolvers, this.#doubts, this.#options)
  }

  async #readFolder(name: string, path: readonly string[]): Promise<CID | undefined> {
    const requireOneMeaning = async () => await this.#resolvers.requireOneMeaning?.(name, this.#options)

    // Even if the folder cannot be read, the user may have meant a name.
    const root = await this.#resolvers.folder?.(name, { ...this.#options, path }).catch(async (error: unknown) => {
      if (!(error instanceof ExistenceUnknown)) await requireOneMeaning()
      throw error
    })
    if (root) await requireOneMeaning()

    return root
  }

  /** Reads a name. Undefined if it is in doubt whether the name exists. */
  #readName(name: string): Promise<{ value: string | null } | undefined> {
    const { names } = this.#resolvers

    // Without a quorum, ask a single member. Its answer is used only to learn whether the search can go on.
    const retryWithoutQuorum = (error: unknown) => {
      const lacksQuorum = codeOf(error) === 'QUORUM_UNAVAILABLE' && !(error instanceof ExistenceUnknown)
      if (!lacksQuorum) throw error

      this.#quorumError = error
      return names.get(name, { ...this.#options, r: 'one' })
    }

    return names.get(name, this.#options).catch(retryWithoutQuorum).catch(this.#noteDoubt)
  }

  #parseTarget(name: string, target: string): Ref {
    try {
      return parseRef(target)
    } catch (error) {
      // A doubt is the better error: a silent member may have the folder or longer name that the user meant.
      const why = advise`the name '${name}' holds text that is not a CID; '${commands.nameGet()}' shows it`
      throw this.#doubts[0] ?? new NodeError('REF_NOT_FOUND', why, { cause: error })
    }
  }

  /** Treats a lookup that silent members left undecided as no match, and records the doubt. */
  readonly #noteDoubt = (error: unknown): undefined => {
    if (!(error instanceof ExistenceUnknown)) throw error

    this.#doubts.push(error)
    return undefined
  }
}

/** Resolves a pin label, optionally followed by a path. Throws REQUEST_INVALID if several pins have the label. */
async function resolvePinLabel(
  text: string,
  resolvers: ClusterResolvers | undefined,
  doubts: Error[],
  options: Abortable,
): Promise<Ref | undefined> {
  const [label = '', ...path] = text.split('/')
  const listed = (await resolvers?.pinsLabeled?.(label, options)) ?? []
  if (listed instanceof Inconclusive) doubts.push(listed.error)

  const pins = acceptPartial(listed)
  const [pin] = pins
  if (!pin) return undefined
  if (pins.length === 1) return { ...parseRef([pin.cid, ...path].join('/')), isPinned: true }

  const candidates = pins.map(({ cid, since }) => `${cid} (${since?.slice(0, 16).replace('T', ' ')})`).join(', ')
  throw new NodeError('REQUEST_INVALID', `'${label}' matches ${pins.length} pins; choose one by its CID: ${candidates}`)
}

function isIpnsRef(text: string): boolean {
  try {
    return parseIpnsRef(text) !== undefined
  } catch (error) {
    if (codeOf(error) === 'REF_INVALID') return false
    throw error
  }
}
