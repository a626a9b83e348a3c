// Resolves a REF: a CID, a folder, a name, an IPNS name or a pin label, optionally followed by a path. A name may
// contain slashes, so in `team/list/intro` the longest prefix that is a name wins, and the rest is a path below it.

import * as commands from '../../../advice/commands.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { advise } from '../../../base/suggestions.ts'
import { ExistenceUnknown } from '../../../content/records/errors.ts'
import { isName } from '../../../content/records/names.ts'
import { CoreError } from '../../../core/block.ts'
import { isUnanswered } from '../../../core/inconclusive.ts'
import { normalizeRef } from '../../../core/input/pasted-ref.ts'
import { formatIpnsName, parseIpnsRef } from '../../../core/ipns-name.ts'
import type { SignedName } from '../../../core/ipns-record.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import { formatRef, onlyNamePrefix, parseRef, type Ref, withoutNamePrefix } from '../../../core/ref.ts'
import type { Ipns } from '../../../network/routing/ipns.ts'
import { throughDnslink } from '../../home/dnslinks.ts'
import { NodeError } from '../../home/errors.ts'
import { type ClusterResolvers, findByPrefix, findPin, type Match } from './named-refs.ts'

/** A resolver for each kind of name. */
export interface NameResolvers extends ClusterResolvers {
  ipns: Pick<Ipns, 'resolve'>
}

export interface MatchedRef extends Match {
  /** The IPNS names that the REF has led through. */
  ipnsNames?: SignedName[]
}

/** Matches text that is more likely a mistyped or truncated CID than a name. */
export const almostCid = /^(Qm|baf|\/ipfs\/|ipfs:)/

/** `add ./data` labels its pin `data`, but by now the disk may have other content. */
const inWorkingDirectory = /^\.([\\/]|$)/

/** Throws REF_INVALID, REF_NOT_FOUND, NO_PEER, and what reading a name throws. `resolvers` needs a running peer. */
export async function resolveRef(
  text: string,
  resolvers: NameResolvers | undefined,
  options: Abortable & { dnslinks?: ReadonlyMap<string, string> } = {},
): Promise<MatchedRef> {
  if (inWorkingDirectory.test(text))
    throw new CoreError(
      'REF_INVALID',
      advise`'${text}' is a path on the disk, which this command cannot take; '${commands.add()}' gives it a CID, and a folder, name or pin is written without './'`,
    )

  if (text.startsWith(onlyNamePrefix)) return await resolveOnlyName(text, resolvers, options)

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
  const ipnsNames: SignedName[] = []
  for (let hops = 0; hops <= limits.ipnsDepthMax; hops++) {
    path = throughDnslink(path, options.dnslinks)

    const ipns = parseIpnsRef(path)
    if (!ipns) {
      // An IPNS record may come from a stranger, so its value is never resolved as a name of this cluster.
      if (ipnsNames.length > 0) return { ...parseIpnsValue(path, text), ipnsNames }
      return await resolveCidOrName(path, resolvers, options)
    }

    if (!resolvers)
      throw new NodeError('NO_PEER', advise`an IPNS name needs a running peer: start one with '${commands.start()}'`)

    const record = await resolvers.ipns.resolve(ipns.peer, options)
    ipnsNames.push({ name: ipns.peer, record })
    path = [record.value.replace(/\/+$/, ''), ...ipns.path].join('/')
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
  return ipnsValueOf(ref, self) ?? `/ipfs/${formatRef(await resolveRef(ref, resolvers, options))}`
}

/** The value for `self`'s IPNS record, if the REF begins with another IPNS name. */
export function ipnsValueOf(ref: string, self: PeerId): string | undefined {
  const ipns = parseIpnsRef(isName(ref) ? ref : normalizeRef(ref))
  if (!ipns) return undefined

  if (ipns.peer === self) throw new NodeError('REQUEST_INVALID', 'a name cannot point at itself')
  return [`/ipns/${formatIpnsName(ipns.peer)}`, ...ipns.path].join('/')
}

/** Skips folders and labels. */
async function resolveOnlyName(text: string, resolvers: NameResolvers | undefined, options: Abortable): Promise<Ref> {
  if (!resolvers)
    throw new NodeError('NO_PEER', advise`names need a running peer: start one with '${commands.start()}'`)

  const { folder: _folder, pinsLabeled: _pinsLabeled, requireOneMeaning: _requireOneMeaning, ...onlyNames } = resolvers
  const rest = withoutNamePrefix(text).replace(/\/+$/, '')
  const match = isName(rest) ? await findNamed(rest, onlyNames, options) : undefined
  if (match) return match

  throw new NodeError('REF_NOT_FOUND', advise`'${rest}' is not a name; '${commands.nameLs()}' lists the names`)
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

    const match = await findNamed(trimmed, resolvers, options).catch(ignoreUnlessMatchMayExist)
    if (match) return match
    throw cidError
  }

  if (!isName(trimmed)) {
    // Only a pin's label can have characters that a name cannot.
    const pinMatch = await findPin(trimmed, resolvers, options)
    if (pinMatch) return pinMatch
    throw cidError
  }

  if (!resolvers) {
    const why = advise`'${text}' is not a CID, and names need a running peer: start one with '${commands.start()}'`
    throw new NodeError('NO_PEER', why, { cause: cidError })
  }

  const match = await findNamed(trimmed, resolvers, options)
  if (match) return match

  throw new NodeError(
    'REF_NOT_FOUND',
    advise`'${text}' is neither a CID nor a name; '${commands.pinLs()}' and '${commands.nameLs()}' list the pins and names`,
  )
}

/** The folder, name or pin that the text starts with, if there is one. */
function findNamed(text: string, resolvers: NameResolvers, options: Abortable): Promise<MatchedRef | undefined> {
  return findByPrefix(text, resolvers, (target) => resolveRef(target, resolvers, options), options)
}

/** For the lookup of what is probably a mistyped CID: ignores its failure, unless that failure may hide a match. */
function ignoreUnlessMatchMayExist(error: unknown): undefined {
  if (isUnanswered(error) || ['FOLDER_INCOMPLETE', 'REF_AMBIGUOUS'].includes(codeOf(error) ?? '')) throw error
  return undefined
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
