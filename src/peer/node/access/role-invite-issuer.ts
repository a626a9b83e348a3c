// Issues role invites and redeems them. A joining machine has no cluster secret yet, so it
// reaches this machine in one of three ways:
// - at the door, the listener for peers without that secret;
// - at the door of another member, which forwards the connection;
// - through a relay, with the network key from its role invite.
// The handlers for these routes are registered only once this machine has a stored role invite.
//
// A *rotation* replaces the cluster secret, and starts a new *generation* of it. The signed message of the last
// rotation is how a joining machine receives the secret.

import * as commands from '../../../advice/commands.ts'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { logged } from '../../../base/failures.ts'
import { ByteReader, frameOf } from '../../../base/frames.ts'
import type { Log } from '../../../base/log.ts'
import type { Random } from '../../../base/random.ts'
import { Scope } from '../../../base/scope.ts'
import { advise } from '../../../base/suggestions.ts'
import { Turns } from '../../../base/turns.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Channel, Table } from '../../../core/ports.ts'
import { may, type Role } from '../../../core/rights.ts'
import { times } from '../../../core/times.ts'
import type { Members } from '../../../network/members/members.ts'
import { forwardedProtocol } from '../../../network/p2p/door/forward.ts'
import { doorLimits } from '../../../network/p2p/door/limits.ts'
import type { Host } from '../../../network/p2p/host.ts'
import { handedToAdmin } from '../../../network/p2p/secrets/changeover.ts'
import {
  clusterCharacters,
  encodeRoleInvite,
  grantCharacters,
  type RoleInvite,
  tokenBytes,
} from '../../../network/p2p/secrets/invite.ts'
import type { Rotated } from '../../../network/p2p/secrets/rotation.ts'
import { rotationOf, storageFormOf } from '../../../network/p2p/secrets/rotation-message.ts'
import { formFor } from '../../../network/p2p/secrets/rotation-rights.ts'
import { keysOf, type Secrets } from '../../../network/p2p/secrets/secrets.ts'
import type { FolderKeys } from '../../../network/rights/keys.ts'
import type { Ledger } from '../../../network/rights/ledger.ts'
import { levelIn } from '../../../network/rights/state.ts'
import { NodeError } from '../../home/errors.ts'
import { roleInviteLimits } from './limits.ts'
import type { RoleChanges } from './role-changes.ts'
import {
  type RedeemAnswer,
  redeemAnswers,
  redeemProtocol,
  redeemRequests,
  redemptionBytes,
} from './role-invite-messages.ts'
import {
  decideRedemption,
  endOf,
  type IssuedRoleInvite,
  type IssuerState,
  isKnownBy,
  type Refusal,
} from './role-invite-rules.ts'
import { RoleInviteStore } from './role-invite-store.ts'

export interface RoleInviteIssuerDeps {
  host: Pick<Host, 'door' | 'network' | 'signer' | 'secrets'>
  ledger: Ledger
  keys: Pick<FolderKeys, 'handOut'>
  members: Pick<Members, 'self' | 'isForgotten'>
  roles: Pick<RoleChanges, 'enable' | 'assign'>
  /** The table of members. */
  table: Table
  clock: Clock
  random: Random
  log: Log
}

type RoleInviteTerms = Pick<IssuedRoleInvite, 'role' | 'namesRole' | 'expiresMs' | 'once' | 'folders'> &
  Pick<RoleInvite, 'zone' | 'further'>

export class RoleInviteIssuer implements AsyncDisposable {
  readonly #deps: RoleInviteIssuerDeps
  readonly #store: RoleInviteStore
  readonly #turns = new Turns()
  readonly #serving = new Scope()
  #isServing = false
  #isClosed = false

  private constructor(deps: RoleInviteIssuerDeps) {
    this.#deps = deps
    this.#store = new RoleInviteStore(deps.table)
  }

  static async open(deps: RoleInviteIssuerDeps): Promise<RoleInviteIssuer> {
    const issuer = new RoleInviteIssuer(deps)

    // A full disk must not keep the peer from starting.
    await issuer.#store.prune(issuer.#state).catch(logged(deps.log, 'delete expired invites'))
    if (issuer.#store.count > 0) await issuer.#serve()

    return issuer
  }

  /** Enables roles if necessary, stores a role invite, and returns its text. Throws ROLE_REFUSED. */
  async issue(
    { zone, further, ...terms }: RoleInviteTerms,
    options: Abortable = {},
  ): Promise<{ line: string; rotated: Rotated | undefined }> {
    const { roles, ledger, random } = this.#deps
    const rotated = await roles.enable(options)

    return await this.#inTurn(async () => {
      await this.#store.prune(this.#state)
      if (this.#store.count >= roleInviteLimits.storedMax)
        throw new NodeError(
          'REQUEST_INVALID',
          advise`this machine has too many open invites; '${commands.rotate()}' revokes them`,
        )

      const token = random.bytes(tokenBytes)
      const { generation, current } = this.#secrets
      const issuedMs = this.#state.nowMs
      const unused = { usedBy: undefined, isAssigned: false, knownBy: [] }
      await this.#store.put(token, { ...terms, ...unused, issuedMs, generation, ledgerSize: ledger.all().length })
      await this.#serve()

      const line = this.#lineOf(token, { zone, further, ...terms }, current)
      return { line, rotated }
    })
  }

  /** The role invites without an expiry that still work, and that this machine may have. */
  lastingKnownBy(peer: PeerId): IssuedRoleInvite[] {
    const state = this.#state
    const works = (invite: IssuedRoleInvite): boolean => invite.expiresMs === undefined && !endOf(invite, state)
    return this.#store.all().filter((invite) => works(invite) && isKnownBy(invite, peer))
  }

  /** The line that the user passes to the invited machine. */
  #lineOf(token: Uint8Array, { role, folders, zone, further }: RoleInviteTerms, key: Secrets['current']): string {
    const { host, ledger } = this.#deps
    const { networkKey } = keysOf(key)

    // The line carries shortened IDs. By `cluster`, the ID of the ledger's first statement, a storage machine
    // recognizes a role invite of its own cluster, whichever admin issued it. `grants` identifies the granted folders.
    const cluster = role === 'storage' ? ledger.all()[0]?.id.slice(0, clusterCharacters) : undefined
    const grants = folders?.map((id) => id.slice(-grantCharacters))

    const addresses = host.network.addresses()
    return encodeRoleInvite({ token, role, addresses, networkKey, zone, further, cluster, grants })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    await this.#turns.run(() => this.#serving.close())
  }

  get #secrets(): Secrets {
    return this.#deps.host.secrets()!
  }

  get #state(): IssuerState {
    // The oldest generation whose role invites are valid. Before roles are enabled, no role invite is.
    const ticketsSince = rotationOf(this.#secrets)?.roles?.ticketsSince ?? Number.POSITIVE_INFINITY
    const { clock, ledger } = this.#deps
    const forgottenAt = (peer: PeerId): number | undefined => {
      if (ledger.standingOf(peer) !== 'forgotten') return undefined
      return ledger
        .all()
        .findIndex(
          ({ content }) => content.kind === 'role' && content.peer === peer && content.standing === 'forgotten',
        )
    }
    return { nowMs: Math.max(0, Math.round(clock.nowMs())), ticketsSince, forgottenAt }
  }

  async #serve(): Promise<void> {
    if (this.#isServing) return

    const { door, network } = this.#deps.host
    const { streamsMax } = roleInviteLimits

    // `accept` tells the door that a visitor is legitimate. A connection of the network needs no such confirmation.
    const answerConnected = (channel: Channel) => this.#answer(channel, () => {})
    this.#serving.defer(await network.handle(redeemProtocol, { streamsMax }, answerConnected))
    this.#serving.defer(door.handle(redeemProtocol, (channel, accept) => this.#answer(channel, accept)))

    const forwarded = { streamsMax: doorLimits.forwardedMax }
    this.#serving.defer(await network.handle(forwardedProtocol, forwarded, (channel) => door.receive(channel)))

    this.#isServing = true
  }

  async #answer(channel: Channel, accept: () => void): Promise<void> {
    const { clock, host, members } = this.#deps

    const reader = new ByteReader((options) => channel.read(options))
    const read = (signal: AbortSignal) => reader.frame(roleInviteLimits.requestBytesMax, { signal })
    const request = await withDeadline(clock, times.callMs, 'reading an invite', read)
    const { token, peer, signature, former } = redeemRequests.decode(request ?? new Uint8Array(0))

    const isAuthentic =
      this.#store.get(token) && host.signer.verify(peer, redemptionBytes(members.self, token), signature)
    const redeem = (): Promise<RedeemAnswer> => this.#redeem(token, { peer, former }, accept)
    const answer = isAuthentic ? await this.#inTurn(redeem) : refused('unknown')

    await channel.write([frameOf([redeemAnswers.encode(answer)])])
    await channel.close()
  }

  async #redeem(
    token: Uint8Array,
    { peer, former }: { peer: PeerId; former: PeerId | undefined },
    accept: () => void,
  ): Promise<RedeemAnswer> {
    const { ledger, members, roles, log } = this.#deps
    const invite = this.#store.get(token)
    const state = this.#state
    if (!invite) return refused('unknown')
    if (!may(ledger, members.self, 'invite')) return refused('no admin')

    // The decision is made twice: now, and again when the role is assigned, since the ledger may change in between.
    const decide = () => {
      const standing = members.isForgotten(peer) ? 'forgotten' : ledger.standingOf(peer)
      return decideRedemption(invite, { peer, standing, former }, state)
    }
    const decision = decide()
    if ('refusal' in decision) return refused(decision.refusal)

    const isNewMember = !ledger.roleOf(peer)
    if (isNewMember && ledger.admitted().length >= limits.membersMax) return refused('full')

    accept()

    // Mark the role invite as used first, so that after a crash only the same machine can retry.
    const knownBy = invite.knownBy && [...new Set([...invite.knownBy, peer])]
    const used = { ...invite, knownBy, usedBy: invite.once ? peer : undefined }
    await this.#store.put(token, used)
    await roles.assign(peer, () => roleIn(decide()))

    // Skip the grants when a completed redemption is retried, since they may have been revoked in the meantime.
    if (invite.folders && !invite.isAssigned) await this.#grant(invite.folders, peer)
    if (invite.once) await this.#store.put(token, { ...used, isAssigned: true })

    // The machine gets no secret if, for example, the last rotation excludes it or it has lost its role meanwhile.
    const rotation = this.#rotationFor(peer)
    if (!rotation) return refused('no admin')

    log.info(`${peer} has redeemed an invite, and has the role ${ledger.roleOf(peer)}`)
    const isOtherMember = (other: PeerId): boolean => other !== peer && ledger.roleOf(other) !== undefined
    const previous = ledger.roleOf(peer) === 'admin' ? handedToAdmin(this.#secrets, isOtherMember) : undefined
    return { kind: 'admitted', rotation, statements: ledger.statements(), previous }
  }

  /** The last rotation's message. A storage machine gets only the network key. Undefined if `peer` may have neither. */
  #rotationFor(peer: PeerId) {
    const form = formFor(this.#deps.ledger, rotationOf(this.#secrets)!, peer)
    if (!form) return undefined

    const signed = this.#secrets.rotation!
    return form === 'storage' ? storageFormOf(signed) : signed
  }

  /** Grants `peer` write access. The folder keys are encrypted for it, and it receives them as part of the ledger. */
  async #grant(folders: readonly string[], peer: PeerId): Promise<void> {
    const { ledger, keys, members, log } = this.#deps

    for (const folder of folders) {
      const writes = (machine: PeerId): boolean => levelIn(ledger.state, folder, machine) === 'write'
      const grant = { kind: 'access', folder, peer, level: 'write' } as const
      const grantIfNeeded = () => (writes(members.self) && !writes(peer) ? grant : undefined)
      // The other members get all grants in one push, after the loop.
      await ledger.record(grantIfNeeded, { isPushed: false })

      if (writes(members.self)) await keys.handOut(folder)
      else log.warn(`${folder} was not granted to ${peer}, because this machine no longer has write access to it`)
    }

    await ledger.links?.push()
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.run(() => {
      if (this.#isClosed) throw new NodeError('STOPPING', 'the peer is stopping', { retryable: true })
      return work()
    })
  }
}

const refused = (refusal: Refusal): RedeemAnswer => ({ kind: 'refused', refusal })

function roleIn(decision: ReturnType<typeof decideRedemption>): Role {
  if ('role' in decision) return decision.role
  throw new NodeError('REQUEST_INVALID', 'the machine was removed while it was joining')
}
