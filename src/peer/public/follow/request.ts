// Checks a request to follow an IPNS name, before anything is looked up or stored. Pure.
import { option } from '../../../advice/option.ts'
import type { GetOptions } from '../../../api/content.ts'
import type { PinOptions } from '../../../api/pins.ts'
import { advise } from '../../../base/suggestions.ts'
import { normalizeRef } from '../../../core/input/pasted-ref.ts'
import { formatIpnsName, parseIpnsRef } from '../../../core/ipns-name.ts'
import { throughDnslink } from '../../home/dnslinks.ts'
import { NodeError } from '../../home/errors.ts'
import type { NameFollow } from './row.ts'

type Dnslinks = ReadonlyMap<string, string>
type Options = Partial<PinOptions & GetOptions>

export type FollowRequest = Omit<NameFollow, 'id' | 'current' | 'previous' | 'bases' | 'marks'>

/** These are about one fixed version, or would leave no copy here to update. */
const refusedOptions = ['expiresMs', 'replaces', 'offload', 'background', 'since', 'password'] as const

/** The one spelling of an IPNS name with a path. Undefined for any other text. */
export function followedRefOf(given: string, dnslinks: Dnslinks): string | undefined {
  try {
    return parseFollowedRef(given, dnslinks)
  } catch {
    // What is not a valid name is not followed.
    return undefined
  }
}

/** Throws REF_INVALID and REQUEST_INVALID. */
export function requireFollowable(given: string, options: Options, dnslinks: Dnslinks): FollowRequest {
  const ref = parseFollowedRef(given, dnslinks)
  if (ref === undefined)
    throw new NodeError('REQUEST_INVALID', advise`${option('follow')} needs an IPNS name, such as /ipns/k51…`)

  const refused = refusedOptions.find((name) => options[name] !== undefined && options[name] !== false)
  if (refused)
    throw new NodeError(
      'REQUEST_INVALID',
      advise`${option('follow')} cannot be combined with ${refused === 'expiresMs' ? option(refused, '--expires') : option(refused)}`,
    )

  const { maxSize, copies, label, preserveMode = false, preserveMtime = false } = options
  const isPinned = options.pin === true
  const isPublic = options.public === true
  return { ref, directory: undefined, isPinned, isPublic, maxSize, copies, label, preserveMode, preserveMtime }
}

function parseFollowedRef(given: string, dnslinks: Dnslinks): string | undefined {
  const ipns = parseIpnsRef(throughDnslink(normalizeRef(given), dnslinks))
  return ipns && [`/ipns/${formatIpnsName(ipns.peer)}`, ...ipns.path].join('/')
}
