// Resolves a REF: a CID, a folder, a name, an IPNS name or a pin label, optionally followed by a path. A name may
// contain slashes, so in `team/list/intro` the longest prefix that is a name wins, and the rest is a path below it.
//
// Members that do not answer ("silent" members) can affect a lookup in two ways:
// - Nobody who answered knows a folder, name or label, but a silent member might. That is a *doubt*, usually an
//   `ExistenceUnknown` error. The search goes on, but its result is accepted only if that content is stored here.
// - Too few members answered to read a name's current value. See `PrefixSearch.#quorumError`.

import type { CID } from 'multiformats/cid'
import * as commands from '../../advice/commands.ts'
import type { PinInfo } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { ExistenceUnknown } from '../../content/records/errors.ts'
import { isName, type Names } from '../../content/records/names.ts'
import { CoreError } from '../../core/block.ts'
import { acceptPartial, type Concluded, Inconclusive, isUnanswered } from '../../core/inconclusive.ts'
import { normalizeRef } from '../../core/input/pasted-ref.ts'
import { formatIpnsName, parseIpnsRef } from '../../core/ipns-name.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { formatRef, parseRef, type Ref } from '../../core/ref.ts'
import type { Ipns } from '../../network/routing/ipns.ts'
import { throughDnslink } from '../home/dnslinks.ts'
import { NodeError } from '../home/errors.ts'

/** A resolver for each kind of name. */
export interface NameResolvers {
  names: { get(...given: Parameters<Names['get']>): Promise<{ value: string | null }> }
  ipns: Pick<Ipns, 'resolve'>
  /** The root of a folder's current content. `path` is what the caller will read below it. */
  folder?: (name: string, options: Abortable & { path: readonly string[] }) => Promise<CID | undefined>
  /** The pins that have this label. */
  pinsLabeled?: (label: string, options: Abortable) => Promise<Concluded<Pick<PinInfo, 'cid' | 'since'>[]>>
  /** True for a root that is stored here. It is read even if silent members may have a better match for the REF. */
  isHere?: (root: CID) => boolean
}

export interface MatchedRef extends Ref {
  /** Set if silent members may have a folder, name or pin that takes precedence. */
  doubt?: Error
}

/** Matches text that is more likely a mistyped or truncated CID than a name. */
export const almostCid = /^(Qm|baf|\/ipfs\/|ipfs:)/

/** Throws REF_INVALID, REF_NOT_FOUND, NO_PEER, and what reading a name throws. `resolvers` needs a running peer. */
export async function resolveRef(
  text: string,
  resolvers: NameResolvers | undefined,
  options: Abortable & { dnslinks?: ReadonlyMap<string, string> } = {},
): Promise<MatchedRef> {
  const normalized = normalizeRef(text)
  if (normalized !== text && resolvers && isName(text)) {
    // Text like `example.org/ipfs/CID` is both a URL and a valid name. If such a name exists, it takes precedence.
    const match = await findNamed(text, resolvers, options).catch((error: unknown) => {
      if (!(error instanceof ExistenceUnknown)) throw error
    })
    if (match) return match
  }

  // Follow DNSLinks and IPNS names until the path is something else.
  let path = normalized
  for (let hops = 0; hops <= limits.ipnsDepthMax; hops++) {
    path = throughDnslink(path, options.dnslinks)

    const ipns = parseIpnsRef(path)
    if (!ipns) {
      // An IPNS record may come from a stranger, so its value is never resolved as a name of this cluster.
      const isFromIpnsRecord = hops > 0
      if (isFromIpnsRecord) return parseIpnsValue(path, text)
      return await resolveCidOrName(path, resolvers, options)
    }

    if (!resolvers)
      throw new NodeError('NO_PEER', `an IPNS name needs a running peer: start one with '${commands.start()}'`)

    const { value } = await resolvers.ipns.resolve(ipns.peer, options)
    path = [value.replace(/\/+$/, ''), ...ipns.path].join('/')
  }

  throw new NodeError(
    'REF_NOT_FOUND',
    `'${text}' leads through more than ${limits.ipnsDepthMax} names, perhaps in a loop`,
  )
}

/**
 * Converts a REF to a value for `self`'s IPNS record. An IPNS name stays a name, so that the record follows its
 * updates. Any other REF is resolved to a CID path.
 */
export async function publishable(
  ref: string,
  resolvers: NameResolvers,
  self: PeerId,
  options: Abortable = {},
): Promise<string> {
  const text = isName(ref) ? ref : normalizeRef(ref)
  const ipns = parseIpnsRef(text)
  if (!ipns) {
    const resolved = await resolveRef(ref, resolvers, options)
    return `/ipfs/${formatRef(resolved)}`
  }

  if (ipns.peer === self) throw new NodeError('REQUEST_INVALID', 'a name cannot point at itself')
  return [`/ipns/${formatIpnsName(ipns.peer)}`, ...ipns.path].join('/')
}

async function resolveCidOrName(text: string, resolvers: NameResolvers | undefined, options: Abortable): Promise<Ref> {
  try {
    return parseRef(text)
  } catch (cidError) {
    return await resolveNonCid({ text, cidError }, resolvers, options)
  }
}

/** The shape of the text decides what it may be. `cidError` says why it is not a CID. */
async function resolveNonCid(
  { text, cidError }: { text: string; cidError: unknown },
  resolvers: NameResolvers | undefined,
  options: Abortable,
): Promise<Ref> {
  const trimmed = text.replace(/\/+$/, '')
  if (/^https?:\/\//i.test(trimmed))
    throw new CoreError(
      'REF_INVALID',
      'this URL has no /ipfs/CID, /ipns/NAME or /name/NAME in it; open it in a browser instead',
    )

  if (almostCid.test(trimmed)) {
    // Still try it as a name: a folder called `baffin` also starts like a CID.
    if (!resolvers || !isName(trimmed)) throw cidError

    const match = await findNamed(trimmed, resolvers, options).catch(ignoreUnlessUnavailable)
    if (match) return match
    throw cidError
  }

  if (!isName(trimmed)) {
    // Only a pin's label can have characters that a name cannot.
    const pinMatch = await searchWithDoubts(resolvers, (doubts) => resolvePinLabel(trimmed, resolvers, doubts, options))
    if (pinMatch) return pinMatch
    throw cidError
  }

  if (!resolvers) {
    const why = `'${text}' is not a CID, and names need a running peer: start one with '${commands.start()}'`
    throw new NodeError('NO_PEER', why, { cause: cidError })
  }

  const match = await findNamed(trimmed, resolvers, options)
  if (match) return match

  throw new NodeError(
    'REF_NOT_FOUND',
    `'${text}' is neither a CID nor a name; '${commands.pinLs()}' and '${commands.nameLs()}' list the pins and names`,
  )
}

/** For the lookup of what is probably a mistyped CID: ignores its failure, unless that failure may hide a match. */
function ignoreUnlessUnavailable(error: unknown): undefined {
  if (isUnanswered(error) || codeOf(error) === 'FOLDER_INCOMPLETE') throw error
  return undefined
}

/** Runs a search, which adds its doubts to the list. If there are any, only a root that is stored here is accepted. */
async function searchWithDoubts(
  resolvers: NameResolvers | undefined,
  search: (doubts: Error[]) => Promise<Ref | undefined>,
): Promise<MatchedRef | undefined> {
  const doubts: Error[] = []
  const found = await search(doubts)

  const [doubt] = doubts
  if (!doubt) return found
  if (found && resolvers?.isHere?.(found.root)) return { ...found, doubt }
  throw doubt
}

/** The folder, name or pin that the text starts with, if there is one. */
function findNamed(trimmed: string, resolvers: NameResolvers, options: Abortable): Promise<MatchedRef | undefined> {
  return searchWithDoubts(resolvers, (doubts) => new PrefixSearch(resolvers, doubts, options).longestMatch(trimmed))
}

/** One search for the longest prefix of a REF that is a folder or a name. */
class PrefixSearch {
  readonly #resolvers: NameResolvers
  readonly #doubts: Error[]
  readonly #options: Abortable
  /**
   * Set once a prefix could not be read as a name for lack of a quorum. The search goes on, but may then end only in a
   * folder at a shorter prefix. Any other outcome throws this error.
   */
  #quorumError: unknown

  constructor(resolvers: NameResolvers, doubts: Error[], options: Abortable) {
    this.#resolvers = resolvers
    this.#doubts = doubts
    this.#options = options
  }

  /** Tries each prefix from the longest to the shortest, first as a folder and then as a name. Pin labels come last. */
  async longestMatch(text: string): Promise<Ref | undefined> {
    const parts = text.split('/')

    for (let length = parts.length; length > 0; length--) {
      const name = parts.slice(0, length).join('/')
      const path = parts.slice(length)

      const folder = await this.#resolvers.folder?.(name, { ...this.#options, path }).catch(this.#noteDoubt)
      if (folder) return { root: folder, path }

      const value = (await this.#readName(name))?.value ?? null
      if (value === null) continue
      if (this.#quorumError) throw this.#quorumError

      const target = [value.trim(), ...path].join('/')
      if (isIpnsRef(target)) return await resolveRef(target, this.#resolvers, this.#options)
      return this.#parseTarget(name, target)
    }

    if (this.#quorumError) throw this.#quorumError
    return await resolvePinLabel(text, this.#resolvers, this.#doubts, this.#options)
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
      const why = `the name '${name}' holds text that is not a CID; '${commands.nameGet()}' shows it`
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
  resolvers: NameResolvers | undefined,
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

/** Parses the path that an IPNS record points to. `text` is the REF that led there. */
function parseIpnsValue(path: string, text: string): Ref {
  try {
    return parseRef(path)
  } catch (error) {
    const shown = path.length > 80 ? `${path.slice(0, 80)}…` : path
    throw new NodeError('REF_NOT_FOUND', `'${text}' leads to '${shown}', which is not a content path`, { cause: error })
  }
}
