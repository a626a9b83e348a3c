// Resolves a REF: a CID, a folder, a name, an IPNS name or a pin label, optionally followed by a path. A name may
// contain slashes, so in `team/list/intro` the longest prefix that is a name wins, and the rest is a path below it.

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

/**
 * Throws REF_INVALID, REF_NOT_FOUND, NO_PEER, and what reading a name throws. `namers` is undefined while no peer runs.
 */
export async function resolveRef(
  text: string,
  namers: NameResolvers | undefined,
  options: Abortable & { dnslinks?: ReadonlyMap<string, string> } = {},
): Promise<MatchedRef> {
  const plain = normalizeRef(text)
  if (plain !== text && namers && isName(text)) {
    // Text like `example.org/ipfs/CID` is both a URL and a valid name. If such a name exists, it takes precedence.
    const named = await namedRef(text, namers, options).catch((error: unknown) => {
      if (!(error instanceof ExistenceUnknown)) throw error
    })
    if (named) return named
  }

  let path = plain
  for (let hops = 0; hops <= limits.ipnsDepthMax; hops++) {
    path = throughDnslink(path, options.dnslinks)

    const ipns = parseIpnsRef(path)
    if (!ipns && hops === 0) return await refOrName(path, namers, options)
    // An IPNS record may come from a stranger, so its value is never resolved as a name of this cluster.
    if (!ipns) return contentRef(path, text)

    if (!namers)
      throw new NodeError('NO_PEER', `an IPNS name needs a running peer: start one with '${commands.start()}'`)

    const { value } = await namers.ipns.resolve(ipns.peer, options)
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
  namers: NameResolvers,
  self: PeerId,
  options: Abortable = {},
): Promise<string> {
  const text = isName(ref) ? ref : normalizeRef(ref)
  const ipns = parseIpnsRef(text)
  if (!ipns) {
    const resolved = await resolveRef(ref, namers, options)
    return `/ipfs/${formatRef(resolved)}`
  }

  if (ipns.peer === self) throw new NodeError('REQUEST_INVALID', 'a name cannot point at itself')
  return [`/ipns/${formatIpnsName(ipns.peer)}`, ...ipns.path].join('/')
}

async function refOrName(text: string, namers: NameResolvers | undefined, options: Abortable): Promise<Ref> {
  let notCid: unknown
  try {
    return parseRef(text)
  } catch (error) {
    notCid = error
  }

  const bare = text.replace(/\/+$/, '')
  if (/^https?:\/\//i.test(bare))
    throw new CoreError(
      'REF_INVALID',
      'this URL has no /ipfs/CID, /ipns/NAME or /name/NAME in it; open it in a browser instead',
    )

  if (almostCid.test(bare)) {
    // Still try it as a name: a folder called `baffin` also starts like a CID.
    const named = namers && isName(bare) && (await namedRef(bare, namers, options).catch(unlessUnavailable))
    if (named) return named
    throw notCid
  }

  if (!isName(bare)) {
    const pinned = await searchWithDoubts(namers, (doubts) => resolvePinLabel(bare, namers, doubts, options))
    if (pinned) return pinned
    throw notCid
  }

  if (!namers) {
    const why = `'${text}' is not a CID, and names need a running peer: start one with '${commands.start()}'`
    throw new NodeError('NO_PEER', why, { cause: notCid })
  }

  const named = await namedRef(bare, namers, options)
  if (named) return named

  throw new NodeError(
    'REF_NOT_FOUND',
    `'${text}' is neither a CID nor a name; '${commands.pinLs()}' and '${commands.nameLs()}' list the pins and names`,
  )
}

/** For text that is probably a mistyped CID. Only a failure that may hide a match says more than that. */
function unlessUnavailable(error: unknown): undefined {
  if (isUnanswered(error) || codeOf(error) === 'FOLDER_INCOMPLETE') throw error
  return undefined
}

/** Runs a search that collects the errors of inconclusive lookups. After one, only local content is a match. */
async function searchWithDoubts(
  namers: NameResolvers | undefined,
  search: (doubts: Error[]) => Promise<Ref | undefined>,
): Promise<MatchedRef | undefined> {
  const doubts: Error[] = []
  const found = await search(doubts)

  const [doubt] = doubts
  if (!doubt) return found
  if (found && namers?.isHere?.(found.root)) return { ...found, doubt }
  throw doubt
}

/** The folder, name or pin that the text starts with, if there is one. */
function namedRef(bare: string, namers: NameResolvers, options: Abortable): Promise<MatchedRef | undefined> {
  return searchWithDoubts(namers, (doubts) => longestMatch(bare, namers, doubts, options))
}

async function longestMatch(
  bare: string,
  namers: NameResolvers,
  doubts: Error[],
  options: Abortable,
): Promise<Ref | undefined> {
  const noteDoubt = (error: unknown): undefined => {
    if (!(error instanceof ExistenceUnknown)) throw error
    doubts.push(error)
    return undefined
  }

  const parts = bare.split('/')
  let unconfirmed: unknown

  for (let length = parts.length; length > 0; length--) {
    const name = parts.slice(0, length).join('/')
    const path = parts.slice(length)

    const folder = await namers.folder?.(name, { ...options, path }).catch(noteDoubt)
    if (folder) return { root: folder, path }

    const reading = namers.names.get(name, options).catch((error: unknown) => {
      if (codeOf(error) !== 'QUORUM_UNAVAILABLE' || error instanceof ExistenceUnknown) throw error
      // This name needs a quorum, which is missing. Ask one owner instead, so that a folder at a shorter prefix can
      // still be found. In every other case the error is rethrown below.
      unconfirmed = error
      return namers.names.get(name, { ...options, r: 'one' })
    })
    const value = (await reading.catch(noteDoubt))?.value ?? null
    if (value === null) continue
    if (unconfirmed) throw unconfirmed

    const target = [value.trim(), ...path].join('/')
    if (isIpnsRef(target)) return await resolveRef(target, namers, options)

    try {
      return parseRef(target)
    } catch (error) {
      const why = `the name '${name}' holds text that is not a CID; '${commands.nameGet()}' shows it`
      throw doubts[0] ?? new NodeError('REF_NOT_FOUND', why, { cause: error })
    }
  }

  if (unconfirmed) throw unconfirmed
  return await resolvePinLabel(bare, namers, doubts, options)
}

/** Resolves a pin label, optionally followed by a path. Throws REQUEST_INVALID if several pins have the label. */
async function resolvePinLabel(
  text: string,
  namers: NameResolvers | undefined,
  doubts: Error[],
  options: Abortable,
): Promise<Ref | undefined> {
  const [label = '', ...path] = text.split('/')
  const listed = (await namers?.pinsLabeled?.(label, options)) ?? []
  if (listed instanceof Inconclusive) doubts.push(listed.error)

  const pins = acceptPartial(listed)
  const [pin] = pins
  if (!pin) return undefined
  if (pins.length === 1) return { ...parseRef([pin.cid, ...path].join('/')), isPinned: true }

  const which = pins.map(({ cid, since }) => `${cid} (${since?.slice(0, 16).replace('T', ' ')})`).join(', ')
  throw new NodeError('REQUEST_INVALID', `'${label}' matches ${pins.length} pins; choose one by its CID: ${which}`)
}

function isIpnsRef(text: string): boolean {
  try {
    return parseIpnsRef(text) !== undefined
  } catch (error) {
    if (codeOf(error) === 'REF_INVALID') return false
    throw error
  }
}

function contentRef(path: string, text: string): Ref {
  try {
    return parseRef(path)
  } catch (error) {
    const shown = path.length > 80 ? `${path.slice(0, 80)}…` : path
    throw new NodeError('REF_NOT_FOUND', `'${text}' leads to '${shown}', which is not a content path`, { cause: error })
  }
}
