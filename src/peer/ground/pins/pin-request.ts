// The options with which content is pinned, and their checks. A request is checked before any content is read or
// fetched, so that a mistake costs nothing.
import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import { option } from '../../../advice/option.ts'
import type { AddOptions, PinningOptions } from '../../../api/content.ts'
import { advise } from '../../../base/suggestions.ts'
import { PinsError } from '../../../content/pins/errors.ts'
import { expiryTagOf } from '../../../content/pins/name-tags.ts'
import type { PinOptions } from '../../../content/pins/types.ts'
import { normalizeRef } from '../../../core/input/pasted-ref.ts'
import { formatIpnsName, parseIpnsRef } from '../../../core/ipns-name.ts'
import { limits } from '../../../core/limits.ts'
import { lastName, parseRef } from '../../../core/ref.ts'
import type { Expiry } from '../../../core/roots.ts'
import { lastDateMs } from '../../../core/units.ts'
import { NodeError } from '../../home/errors.ts'
import { isInOpenNetwork, requireMember } from '../../node/membership.ts'
import type { DeployOptions } from './deployment.ts'
import type { PinningDeps } from './pinning-deps.ts'

/** `defaultLabel` applies if `label` is absent, and never replaces the label of an existing pin. */
export type PinRequestOptions = PinningOptions &
  Pick<AddOptions, 'expiresWith'> &
  Pick<PinOptions, 'defaultLabel'> &
  DeployOptions & {
    /** The caller has written every block, or built the root from parts that have each passed `fetchWithheld`. */
    isOwn?: boolean | undefined
  }

export interface ResolvedListener {
  /** Awaited before blocks are fetched: once the REF's `root` is known, and again with the `cid` that its path leads to. */
  onResolved?: ((resolved: { root: CID; cid?: CID }) => Promise<void>) | undefined
}

/** True if the request has options that need a cluster: copies, waiting, an expiry or offloading. */
function hasClusterOptions({ copies, wait, expiresMs, offload = false }: PinRequestOptions): boolean {
  return copies !== undefined || wait !== undefined || expiresMs !== undefined || offload
}

/** For content that is stored without a pin. Throws REQUEST_INVALID. */
export function requireNoPinOptions(request: PinRequestOptions): void {
  if (hasClusterOptions(request) || request.replaces !== undefined)
    throw new NodeError('REQUEST_INVALID', 'options for copies, expiry and replacing apply only to pinned content')
}

/** Throws COPIES_INVALID, REQUEST_INVALID, NO_PEER and NO_MEMBER before any work is done. */
export function requireValidPinRequest(pinning: PinningDeps, request: PinRequestOptions): void {
  requireValidLabel(request.label)
  if (!hasClusterOptions(request)) return

  const { copies, wait, expiresMs } = request
  requireCount('copies', copies)
  requireCount('wait', wait)

  const wanted = copies ?? pinning.copies
  if (wait !== undefined && wait > wanted)
    throw new PinsError(
      'COPIES_INVALID',
      advise`waiting for ${wait} of ${wanted} copies would never end; raise ${option('copies')} to ${wait}`,
    )

  if (expiresMs !== undefined) requireFutureExpiry(expiresMs, pinning.clock.nowMs())

  if (!pinning.components)
    throw new NodeError('NO_PEER', advise`copies need a running peer: start one with '${commands.start()}'`)

  // A peer in the open network makes one copy, which is durable when the call returns.
  const isOneCopy = (copies ?? 1) === 1 && (wait ?? 1) === 1 && !request.offload
  if (!(isOneCopy && isInOpenNetwork(pinning.components))) requireMember(pinning.components)
}

export function requireValidLabel(label: string | undefined): void {
  const most = limits.pinLabelCharactersMax
  if (label !== undefined && label.length > most)
    throw new NodeError(
      'REQUEST_INVALID',
      `a label can have at most ${most} characters, and this one has ${label.length}`,
    )
}

function requireCount(name: string, count: number | undefined): void {
  if (count === undefined) return

  const isValid = Number.isInteger(count) && count >= 1 && count <= limits.copiesMax
  if (!isValid)
    throw new PinsError('COPIES_INVALID', `${name} must be a number from 1 to ${limits.copiesMax}, not ${count}`)
}

function requireFutureExpiry(expiresMs: number, nowMs: number): void {
  if (expiresMs > nowMs && expiresMs <= lastDateMs) return

  throw new NodeError('REQUEST_INVALID', 'the expiry of a pin must be in the future, and before the year 275760')
}

/** The default label for a pin of this REF: an IPNS name with its path, or the last path segment unless that is a CID. */
export function defaultLabelOf(ref: string): string | undefined {
  const ipns = ipnsRefIn(ref)
  if (ipns) return [`/ipns/${formatIpnsName(ipns.peer)}`, ...ipns.path].join('/')

  const name = lastName(ref)
  try {
    parseRef(name)
    return undefined
  } catch {
    return name
  }
}

/** Undefined for any text that is not a valid IPNS name, with or without a path. */
export function ipnsRefIn(text: string): ReturnType<typeof parseIpnsRef> {
  try {
    return parseIpnsRef(normalizeRef(text))
  } catch {
    // A label may be any text, and an invalid REF is reported when it is resolved.
    return undefined
  }
}

export function labelsOf({ label, defaultLabel }: PinRequestOptions): Pick<PinOptions, 'label' | 'defaultLabel'> {
  return { label: labelOf(label), defaultLabel: labelOf(defaultLabel) }
}

/** Truncates a name to the longest label that a pin may have. The cut may split a character, which is then replaced. */
function labelOf(name: string | undefined): string | undefined {
  return name?.toWellFormed().slice(0, limits.pinLabelCharactersMax).toWellFormed() || undefined
}

export function expiryOf({ expiresMs, expiresWith }: PinRequestOptions): Expiry | undefined {
  if (expiresMs === undefined) return undefined

  return { atMs: Math.round(expiresMs), tag: expiresWith === undefined ? undefined : expiryTagOf(expiresWith) }
}

export function isWaiting({ wait, offload }: PinRequestOptions): boolean {
  return wait !== undefined || offload === true
}
