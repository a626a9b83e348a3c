// Changes roles, and rotates the cluster secret when that is needed: at the first use of roles, and whenever a machine
// becomes a storage machine or stops being one. Each step is durable, and the worker resumes a change after a crash.
// Roles are recorded in the ledger, a signed history that is founded when roles are first enabled.
import type { Abortable } from '../../../base/abort.ts'
import { Turns } from '../../../base/turns.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Table } from '../../../core/ports.ts'
import { may, type Role, requireRight } from '../../../core/rights.ts'
import { times } from '../../../core/times.ts'
import type { Members } from '../../../network/members/members.ts'
import type { Rotated, Rotations } from '../../../network/p2p/secrets/rotation.ts'
import { rotationOf } from '../../../network/p2p/secrets/rotation-message.ts'
import { needsReplacing } from '../../../network/p2p/secrets/rotation-rights.ts'
import type { Secrets } from '../../../network/p2p/secrets/secrets.ts'
import type { Ledger } from '../../../network/rights/ledger.ts'
import { NodeError } from '../../home/errors.ts'

export interface RoleChangesDeps {
  ledger: Ledger
  members: Pick<Members, 'self' | 'formerPeers' | 'forget'>
  rotations: Pick<Rotations, 'rotate'>
  secrets: () => Secrets | undefined
  /** Throws QUORUM_UNAVAILABLE if the members are not known yet. */
  requireFormed: () => void
  /** The table of members. */
  table: Table
}

/** This row is written before a change that needs a rotation, and deleted once the rotation is stored. */
const dueRow = 'roles/rotation-due'

export class RoleChanges extends WakeableWorker implements AsyncDisposable {
  readonly name = 'changing roles'
  readonly #deps: RoleChangesDeps
  readonly #turns = new Turns()
  readonly #stopListening: () => void
  #isClosed = false

  constructor(deps: RoleChangesDeps) {
    super()
    this.#deps = deps
    this.#stopListening = deps.ledger.onChange(() => this.wake())
  }

  /** Enables roles if necessary. Returns the rotation, if one was needed. Throws ROLE_REFUSED. */
  enable(options: Abortable = {}): Promise<Rotated | undefined> {
    return this.#inTurn(() => this.#enable(options))
  }

  /**
   * Like `enable`, and forgets a member before the secret is replaced, so that it never gets the new one. The ledger
   * records that, and so overrules whatever the machine does while it does not know.
   */
  forget(peer: PeerId, options: Abortable = {}): Promise<Rotated | undefined> {
    return this.#inTurn(async () => {
      await this.#found()
      await this.#deps.members.forget(peer)
      return await this.#rotateIfNeeded({ ...options, informs: peer })
    })
  }

  /** Like `enable`, then assigns a role. `decide` runs after all earlier changes, and can throw to refuse this one. */
  assign(peer: PeerId, decide: () => Role, options: Abortable = {}): Promise<Rotated | undefined> {
    const { ledger, table } = this.#deps

    return this.#inTurn(async () => {
      const enablingRotation = await this.#enable(options)

      const previousRole = ledger.roleOf(peer)
      const role = decide()
      const wasStorage = previousRole === 'storage'
      const willBeStorage = role === 'storage'
      const changesSecret = previousRole !== undefined && wasStorage !== willBeStorage
      if (changesSecret) await table.write([{ put: dueRow, value: Uint8Array.of(1) }])

      await ledger.assign(peer, role)
      return (await this.#rotateIfNeeded(options)) ?? enablingRotation
    })
  }

  status(): string {
    return this.#deps.table.get(dueRow) ? 'has to replace the secret after a change of roles' : 'has nothing to finish'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { ledger, members, table } = this.#deps

    await this.#inTurn(async () => {
      if (!ledger.hasRoles || !this.#isAdmin) return

      // Remove the roles of forgotten machines. One can have a role if another admin enabled roles before that admin
      // learned that the machine was forgotten.
      for (const peer of members.formerPeers()) {
        if (ledger.roleOf(peer)) await ledger.assign(peer, 'forgotten')
      }

      if (table.get(dueRow)) await this.#rotateIfNeeded({ signal })
    })

    return { next: 'later', delayMs: times.rotationOverlapMs }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopListening()
    this.#isClosed = true

    // Wait for the change in progress, if any.
    await this.#turns.run(async () => {})
  }

  get #isAdmin(): boolean {
    return may(this.#deps.ledger, this.#deps.members.self, 'changeRoles')
  }

  async #enable(options: Abortable): Promise<Rotated | undefined> {
    await this.#found()
    return await this.#rotateIfNeeded(options)
  }

  async #found(): Promise<void> {
    const { ledger, members, secrets, requireFormed } = this.#deps
    requireRight(ledger, members.self, 'changeRoles')
    if (ledger.hasRoles) return

    // Refuse if the cluster has roles but our ledger has none, e.g. after the catalog was lost. Founding the ledger a
    // second time would make every machine an admin.
    const currentSecrets = secrets()
    if (currentSecrets && rotationOf(currentSecrets)?.roles)
      throw new NodeError(
        'NO_MEMBER',
        "this machine does not know the roles yet; connect it to another member first. If none is left, stop the peer and move 'cluster.key' out of its home directory, which starts a new cluster with its data",
      )

    requireFormed()
    await ledger.found()
  }

  async #rotateIfNeeded({ informs, ...options }: Abortable & { informs?: PeerId }): Promise<Rotated | undefined> {
    const { ledger, rotations, secrets, table } = this.#deps
    const currentSecrets = secrets()
    const isDue = table.get(dueRow) !== undefined
    if (!currentSecrets || !this.#isAdmin) return undefined
    if (!isDue && !needsReplacing(ledger, rotationOf(currentSecrets), false)) return undefined

    const rotated = await rotations.rotate({ exclude: [], keepsRoleInvites: true, informs }, options)
    if (isDue) await table.write([{ delete: dueRow }])

    return rotated
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.run(() => {
      if (this.#isClosed) throw new NodeError('STOPPING', 'the peer is stopping', { retryable: true })
      return work()
    })
  }
}
