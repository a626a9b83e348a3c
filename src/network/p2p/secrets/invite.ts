// Encodes and decodes invites. An invite is `potluck1-` (`potluckhub1-` for a hub), then base64url of dag-cbor and a
// checksum, so that a damaged invite is refused. Only hubs and servers that share a secret file get those. Other
// machines get role invites: `potluck2-`, with a token in place of the secret.

import * as dagCbor from '@ipld/dag-cbor'
import * as inviteAdvice from '../../../advice/invites.ts'
import * as ticketAdvice from '../../../advice/tickets.ts'
import { advise, type Sentence } from '../../../base/suggestions.ts'
import { isLoopback } from '../../../core/address.ts'
import { hasTicket, withoutMarkup } from '../../../core/input/pasted-message.ts'
import { limits } from '../../../core/limits.ts'
import { isRendezvous } from '../../../core/rendezvous.ts'
import { type Role, roles } from '../../../core/rights.ts'
import { exactBytes, list, map, maybe, message, text, word } from '../../../core/shapes.ts'
import { NetError } from '../errors.ts'
import { bodyAtStart, withChecksum } from './checked-text.ts'
import { secretBytes } from './keys.ts'
import { rotationLimits } from './limits.ts'

export interface Invite {
  /** The cluster's secret, or for a hub its network key; 32 bytes either way. */
  key: { kind: 'member' | 'hub'; bytes: Uint8Array }
  /** The number of rotations before this secret. */
  generation: number
  /** Multiaddrs, with `/p2p/` tail, of the peers that the joining machine dials first. */
  addresses: string[]
  /** Additional addresses, which earlier potluck versions ignore; see invite-addresses.ts. */
  further?: readonly string[] | undefined
  /** The zone that the joining machine takes. */
  zone?: string | undefined
}

/** An invite without the secret. The joining machine presents `token` to the admin that issued it. */
export interface RoleInvite {
  token: Uint8Array
  /** The offered role, only to inform the joining machine. The issuer grants the role that it has stored. */
  role: Role
  /** Multiaddrs of the issuer, with `/p2p/` tail. */
  addresses: readonly string[]
  /** The cluster's network key. Included only if an address is relayed, because the relay requires this key. */
  networkKey: Uint8Array | undefined
  /** The issuer's rendezvous, and members that forward to the issuer. */
  further?: readonly string[] | undefined
  zone?: string | undefined
  /**
   * A prefix of the ID of the ledger's first statement. It lets a storage machine recognize a role invite of its own
   * cluster, whichever admin issued it.
   */
  cluster?: string | undefined
  /** ID suffixes of the private folders that it grants, so that a member can tell whether it needs the role invite. */
  grants?: readonly string[] | undefined
}

export const clusterCharacters = 12
export const grantCharacters = 6
/** Folders per role invite. Each lengthens the invite, and adds two ledger statements while the new machine waits. */
export const grantsMax = 100
export const tokenBytes = 16
const domain = 'potluck invite'

const refuse = (what: string): NetError => invalid(`this invite was made by another program: it has ${what}`)
const addressList = list(
  'list of addresses',
  text('address', rotationLimits.inviteCharactersMax),
  limits.inviteAddressesMax,
)

const roleInvites = message(
  map('form', {
    token: exactBytes('token', tokenBytes),
    role: word('role', roles),
    addresses: addressList,
    networkKey: maybe(exactBytes('key', secretBytes)),
    zone: maybe(text('zone', limits.zoneBytesMax)),
    further: maybe(addressList),
    cluster: maybe(text('cluster', clusterCharacters)),
    grants: maybe(list('list of folders', text('folder', grantCharacters), grantsMax)),
  }),
  { refuse },
)

export function encodeRoleInvite(roleInvite: RoleInvite): string {
  const shownAddresses = addressesToShow(roleInvite.addresses)
  // Never leave the list empty: the addresses also identify the issuer.
  const addresses = shownAddresses.length > 0 ? shownAddresses : roleInvite.addresses
  const isRelayed = addresses.some((address) => address.includes('/p2p-circuit'))

  const { token, role, zone, cluster, grants } = roleInvite
  const further = roleInvite.further?.length ? roleInvite.further : undefined
  const networkKey = isRelayed ? roleInvite.networkKey : undefined

  const body = roleInvites.encode({ token, role, addresses, zone, cluster, grants, further, networkKey })
  return `potluck2-${textOfBody(body)}`
}

function addressesToShow(allAddresses: readonly string[]): string[] {
  const addresses = allAddresses.filter((address) => !isRendezvous(address))
  const reachable = addresses.filter((address) => !isLoopback(address))
  const listedAddresses = reachable.length > 0 ? reachable : addresses

  return listedAddresses.slice(0, limits.inviteAddressesMax)
}

/**
 * The text for `potluck join`. Loopback addresses, useless on another machine, are kept only if there are no others.
 */
export function encodeInvite({ key, generation, addresses, zone, further = [] }: Invite): string {
  const listedAddresses = addressesToShow(addresses)
  const keyField = key.kind === 'hub' ? { networkKey: key.bytes } : { secret: key.bytes }

  const fields: Record<string, unknown> = { addresses: listedAddresses, ...keyField }
  if (generation > 0) fields.generation = generation
  if (zone) fields.zone = zone
  if (further.length > 0) fields.further = further
  const body = dagCbor.encode(fields)

  // Throws if the joining machine could not read the invite.
  decodeBody(key.kind, body)
  return `${prefixes[key.kind]}1-${textOfBody(body)}`
}

function textOfBody(body: Uint8Array): string {
  const text = withChecksum(body, domain)
  if (text.length > rotationLimits.inviteCharactersMax)
    throw invalid("this machine's addresses are too long for an invite")
  return text
}

const prefixes = { member: 'potluck', hub: 'potluckhub' }

/** Reads the invite in a line or a pasted message. Throws INVITE_INVALID with what is wrong with it. */
export function decodeInvite(message: string): Invite | RoleInvite {
  if (message.length > limits.inviteMessageCharactersMax) throw invalid(tooLong)

  const text = withoutMarkup(message)
  const starts = [...text.matchAll(inviteStart)]
  if (starts.length > rotationLimits.invitesInMessageMax) throw invalid(severalInvites)

  const [first, ...others] = starts.map((start) => decodeAt(text, start))
  if (!first) {
    if (hasTicket(text)) throw invalid(ticketAdvice.notAnInvite)
    throw invalid(
      advise`this is not an invite: an invite starts with 'potluck1-' or 'potluck2-'; ${inviteAdvice.print}`,
    )
  }

  if (others.some((other) => lineOf(other) !== lineOf(first))) throw invalid(severalInvites)
  return first
}

/** An invite's prefix, with any kind of dash. One that is followed by an ellipsis or a quote only mentions invites. */
const inviteStart = /[Pp]otluck(hub)?(\d+)\s*[\p{Pd}−](?!…|\.\.\.|')/gu

/** Decodes the invite that begins at a match of `inviteStart`. */
function decodeAt(text: string, start: RegExpExecArray): Invite | RoleInvite {
  const [prefix, hub, version] = start
  const rest = text.slice(start.index + prefix.length)

  if (version === '2' && !hub) return roleInvites.decode(findBody(rest))
  if (version !== '1') throw invalid(`this invite has format version ${version}: update potluck on this machine`)

  const kind = hub ? 'hub' : 'member'
  return decodeBody(kind, findBody(rest))
}

const lineOf = (invite: Invite | RoleInvite): string =>
  'token' in invite ? encodeRoleInvite(invite) : encodeInvite(invite)

const tooLong = 'this text is too long to be an invite'
const severalInvites = 'this text has several invites: paste only the one to use'

function findBody(text: string): Uint8Array {
  const firstWord = /^[\w-]*/.exec(text)![0]
  if (firstWord.length > rotationLimits.inviteCharactersMax) throw invalid(tooLong)

  const body = bodyAtStart(text, domain)
  if (!body) throw invalid('this invite is damaged or not complete: copy all of it again, or send it as a file')
  return body
}

function decodeBody(kind: Invite['key']['kind'], body: Uint8Array): Invite {
  const { secret, networkKey, addresses, zone, further, generation = 0 } = dagCbor.decode<Record<string, unknown>>(body)
  const key = kind === 'hub' ? networkKey : secret

  const isKeyValid = key instanceof Uint8Array && key.byteLength === secretBytes
  const areAddressesValid = Array.isArray(addresses) && addresses.every((address) => typeof address === 'string')
  const isGenerationValid = Number.isSafeInteger(generation) && (generation as number) >= 0
  if (!isKeyValid || !areAddressesValid || !isGenerationValid)
    throw invalid(
      'this invite was made by another program: its secret, addresses or rotation count are missing or invalid',
    )

  const invite: Invite = { key: { kind, bytes: key }, generation: generation as number, addresses }
  if (typeof zone === 'string') invite.zone = zone
  if (further !== undefined) invite.further = addressList.read(further, refuse)
  return invite
}

function invalid(sentence: Sentence): NetError {
  return new NetError('INVITE_INVALID', sentence)
}
