// The joining machine's side of a role invite, which must be redeemed at the machine that issued it. It reaches
// that issuer, and gets the key for its role and the ledger (the signed history of roles). It changes nothing in the
// home directory. To knock is to connect to a machine's door, its listener for peers that lack the cluster secret.
import { type Abortable, linkedController, withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { ByteReader, frameOf } from '../../../base/frames.ts'
import { type Log, silentLog } from '../../../base/log.ts'
import type { Random } from '../../../base/random.ts'
import { Scope } from '../../../base/scope.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Channel, Signer, Table } from '../../../core/ports.ts'
import { parseAddress, peerOfAddress, relayOfAddress } from '../../../network/p2p/addresses.ts'
import { knock, knockThrough } from '../../../network/p2p/door/knock.ts'
import { NetError } from '../../../network/p2p/errors.ts'
import { newIdentity } from '../../../network/p2p/identity.ts'
import { openHost } from '../../../network/p2p/open-host.ts'
import type { RoleInvite } from '../../../network/p2p/secrets/invite.ts'
import { openRotation } from '../../../network/p2p/secrets/rotation-message.ts'
import { keyOfRotation, type Secrets, secretsOf } from '../../../network/p2p/secrets/secrets.ts'
import { Ed25519Signer } from '../../../network/p2p/signer.ts'
import { NodeError } from '../../home/errors.ts'
import { roleInviteLimits } from './limits.ts'
import { redeemAnswers, redeemProtocol, redeemRequests, redemptionBytes } from './role-invite-messages.ts'
import type { Refusal } from './role-invite-rules.ts'

export interface RedeemDeps {
  clock: Clock
  random: Random
  log: Log
}

export interface Redeemed {
  secrets: Secrets
  statements: readonly Uint8Array[]
}

/** Throws INVITE_INVALID unless all addresses name one peer. */
export function issuerOf({ addresses }: RoleInvite): PeerId {
  const [issuer, ...others] = new Set(addresses.map((address) => peerOfAddress(parseAddress(address))))
  if (issuer && others.length === 0) return issuer
  throw new NetError('INVITE_INVALID', 'this invite has no address of the machine that issued it; ask for a new one')
}

/**
 * Exchanges a role invite for the cluster's secrets and ledger. Returns undefined, without using up the invite, if the
 * cluster has forgotten this identity. `former` is such an identity, which this one replaces. Throws INVITE_REFUSED, JOIN_UNREACHED.
 */
export async function redeem(
  deps: RedeemDeps,
  invite: RoleInvite,
  { identity, ...options }: Abortable & { identity: Uint8Array; former?: PeerId },
): Promise<Redeemed | undefined> {
  await using scope = new Scope()
  const channel = await reachIssuer(deps, invite, scope, options)
  return await redeemOver(channel, invite, { ...options, clock: deps.clock, signer: new Ed25519Signer(identity) })
}

/** Like `redeem`, over a channel to the issuer that is already open. */
export async function redeemOver(
  channel: Channel,
  invite: RoleInvite,
  { clock, signer, former, ...options }: Abortable & { clock: Clock; signer: Signer; former?: PeerId },
): Promise<Redeemed | undefined> {
  const { token } = invite
  const signature = signer.sign(redemptionBytes(issuerOf(invite), token))

  const ask = async (signal: AbortSignal): Promise<Uint8Array | undefined> => {
    const request = redeemRequests.encode({ token, peer: signer.self, signature, former })
    await channel.write([frameOf([request])], { signal })
    const reader = new ByteReader((readOptions) => channel.read(readOptions))
    return await reader.frame(roleInviteLimits.answerBytesMax, { signal })
  }

  const bytes = await withDeadline(clock, roleInviteLimits.redeemMs, 'the answer', ask, options).catch((error) => {
    options.signal?.throwIfAborted()
    throw unreached([error])
  })

  const answer = redeemAnswers.decode(bytes ?? new Uint8Array(0))
  if (answer.kind === 'refused') {
    if (answer.refusal === 'forgotten') return undefined
    throw refused(answer.refusal)
  }

  const rotation = openRotation(signer, answer.rotation)
  const { generation } = rotation
  const secrets = {
    current: keyOfRotation(rotation),
    generation,
    rotation: answer.rotation,
    previous: answer.previous ?? [],
  }
  return { secrets, statements: answer.statements }
}

/**
 * Opens a channel to the issuer, trying all addresses at once. Direct addresses need no network key, so they work even
 * if the cluster secret was replaced after the role invite was issued.
 */
async function reachIssuer(deps: RedeemDeps, invite: RoleInvite, scope: Scope, options: Abortable): Promise<Channel> {
  const { controller, detach } = linkedController(options.signal)
  const { signal } = controller

  const attempts = knockAtAll(deps, invite, signal)
  const relayedAddresses = invite.addresses.filter(isRelayed)
  const temporaryHosts = new Scope()
  if (invite.networkKey && relayedAddresses.length > 0)
    attempts.push(openRelayed(deps, { ...invite, addresses: relayedAddresses }, temporaryHosts, signal))

  // When the caller is done, close every attempt, including the one that is returned.
  scope.defer(async () => {
    controller.abort(new Error('the invite needs no further connection'))
    detach()

    for (const attempt of await Promise.allSettled(attempts)) {
      if (attempt.status === 'fulfilled') attempt.value.abort(signal.reason)
    }
    await temporaryHosts.close()
  })

  return await Promise.any(attempts).catch(({ errors }: AggregateError) => {
    options.signal?.throwIfAborted()

    // A machine that has no open role invites does not speak the protocol.
    const hasNoInvites = errors.some((error) => codeOf(error) === 'PROTOCOL_UNSUPPORTED')
    throw hasNoInvites ? refused('unknown') : unreached(errors)
  })
}

/** Knocks at each direct address: at the issuer's own door, or at that of a member, which forwards to the issuer. */
function knockAtAll(deps: RedeemDeps, invite: RoleInvite, signal: AbortSignal): Promise<Channel>[] {
  const issuer = issuerOf(invite)
  const addresses = new Set([...(invite.further ?? []), ...invite.addresses])
  const direct = [...addresses].filter((address) => !isRelayed(address))

  return direct.map((address) => {
    const visit = { identity: newIdentity(), address, service: redeemProtocol, signal }
    const isIssuer = peerOfAddress(parseAddress(address)) === issuer

    return isIssuer ? knock(deps, visit) : knockThrough(deps, { ...visit, peer: issuer })
  })
}

function isRelayed(address: string): boolean {
  return relayOfAddress(parseAddress(address)) !== undefined
}

/**
 * Reaches the issuer through a relay, with only a hub's rights. The identity is temporary: if a peer is running on this
 * home directory, others would otherwise see two machines with one identity.
 */
async function openRelayed(deps: RedeemDeps, invite: RoleInvite, scope: Scope, signal: AbortSignal): Promise<Channel> {
  const network = { kind: 'private', secrets: secretsOf({ kind: 'hub', bytes: invite.networkKey! }) } as const
  const options = { identity: newIdentity(), listen: [], bootstrap: [], network, mdns: false }
  const host = scope.use(await openHost({ ...deps, log: silentLog, datastore: discardingTable }, options))

  const issuer = { peer: issuerOf(invite), addresses: [...invite.addresses] }
  return await host.network.open(issuer, [redeemProtocol], { signal })
}

/** A table that stores nothing. The temporary host keeps what it needs in memory. */
const discardingTable: Table = { get: () => undefined, range: () => [], write: async () => {} }

function unreached(errors: unknown[]): NodeError {
  const reasons = [...new Set(errors.map(sentenceOf))].slice(0, 3).join('; ')
  return new NodeError(
    'JOIN_UNREACHED',
    `not joined: the machine that issued this invite must be running, and reachable directly or through another member; then try again (${reasons})`,
    { retryable: true },
  )
}

export function refused(refusal: Refusal): NodeError {
  return new NodeError('INVITE_REFUSED', `${sentences[refusal]}; ask an admin for a new invite`)
}

const sentences: Record<Refusal, string> = {
  unknown: 'the machine at the address in this invite does not recognize the invite, which may have expired',
  expired: 'this invite has expired',
  used: 'this invite was for one use, and has been used',
  rotated: 'this invite was revoked when the cluster secret was replaced',
  'no admin': 'the machine that issued this invite is no longer an admin',
  forgotten: 'this invite was used by a machine that has been forgotten since',
  known: 'this invite was used by a machine that has been forgotten since',
  'too early': 'this invite was made before this machine was forgotten',
  storage: 'this invite grants private folders, which a storage machine must not read',
  full: 'this invite cannot be used, because the cluster has as many members as it can have',
}
