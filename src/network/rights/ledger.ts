// This machine's ledger: the durable statements about roles and private folders, and the rights derived from them.
// Every statement is verified here, regardless of which peer delivered it. sync.ts synchronizes it with other machines.
import * as folderAdvice from '../../advice/folders.ts'
import * as memberAdvice from '../../advice/members.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { Listeners } from '../../base/listeners.ts'
import type { Log } from '../../base/log.ts'
import { chunksOf } from '../../base/parallel.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { Turns } from '../../base/turns.ts'
import { CoreError } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Signer, Table } from '../../core/ports.ts'
import type { Rights, Role } from '../../core/rights.ts'
import { ledgerLimits } from './limits.ts'
import { Graph } from './resolve.ts'
import { levelIn, type Refusal, readersIn, roleIn, type State } from './state.ts'
import { type Content, decodeStatement, isSigned, type Standing, type Statement, signStatement } from './statement.ts'

export interface LedgerDeps {
  table: Table
  signer: Signer
  clock: Clock
  log: Log
}

/** The ledger's dependencies on components that are opened after it. */
export interface LedgerLinks {
  /** Present members, and those that have left or were forgotten. */
  roster(): { present: PeerId[]; former: PeerId[] }
  syncWith(peer: PeerId, options: Abortable): Promise<void>
  /** Sends changes to the connected machines, and waits briefly for them. Never throws. */
  push(): Promise<void>
}

/** The outcome of verifying a statement. */
type Checked = { kind: 'added'; statement: Statement } | { kind: 'known' } | { kind: 'refused'; reason: string }

const prefix = 'ledger/'
/** The table key of a statement. Keys are numbered, since parents must be read before their children. */
const rowOf = (at: number): string => prefix + String(at).padStart(6, '0')

/** The table entries with which a joining machine starts. */
export function ledgerRows(statements: readonly Uint8Array[]): [key: string, value: Uint8Array][] {
  return statements.map((bytes, at) => [rowOf(at), bytes])
}

export class Ledger implements Rights {
  links: LedgerLinks | undefined
  /** Resolves when the statements have taken effect on this machine. Never throws. */
  whenApplied: () => Promise<void> = async () => {}
  readonly #deps: LedgerDeps
  readonly #listeners: Listeners<void>
  readonly #turns = new Turns()
  #graph = new Graph()
  #nextRow = 0

  constructor(deps: LedgerDeps) {
    this.#deps = deps
    this.#listeners = new Listeners(deps.log, 'the ledger')

    // '0' follows '/' in ASCII, so the range has all keys with the prefix.
    for (const [row, bytes] of deps.table.range({ from: prefix, to: 'ledger0' })) {
      this.#nextRow = Number(row.slice(prefix.length)) + 1
      const checked = this.#verifyAndAdd(this.#graph, bytes)
      if (checked.kind === 'refused') deps.log.warn(`a stored statement about rights is not used: ${checked.reason}`)
    }
  }

  get state(): State {
    return this.#graph.state
  }

  get isEmpty(): boolean {
    return this.#graph.size === 0
  }

  get hasRoles(): boolean {
    return this.state.machines !== undefined
  }

  get isRestricted(): boolean {
    return this.admitted().some((peer) => this.roleOf(peer) !== 'admin')
  }

  roleOf(peer: PeerId): Role | undefined {
    return roleIn(this.state, peer)
  }

  /** Undefined for a peer that no valid statement names. */
  standingOf(peer: PeerId): Standing | undefined {
    return this.state.machines?.get(peer)?.standing
  }

  wasAdmin(peer: PeerId, atMs: number): boolean {
    if (this.roleOf(peer) === 'admin') return true

    const adminUntilMs = this.state.machines?.get(peer)?.adminUntilMs ?? 0
    return atMs < adminUntilMs
  }

  /** True if the peer is a storage machine now, and has not been a member or admin since the wall time `atMs`. */
  wasStorage(peer: PeerId, atMs: number): boolean {
    return this.roleOf(peer) === 'storage' && atMs >= this.state.machines!.get(peer)!.memberUntilMs
  }

  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  /** The machines that have a role. Empty while roles are not in use. */
  admitted(): PeerId[] {
    return [...(this.state.machines?.keys() ?? [])].filter((peer) => this.roleOf(peer))
  }

  /** The IDs of the private folders that would have no reader left without the given machines. */
  soleReaderOf(...peers: PeerId[]): string[] {
    const present = this.hasRoles ? this.admitted() : (this.links?.roster().present ?? [])
    const remaining = present.filter((peer) => !peers.includes(peer))

    const isReadByPeers = (id: string) => peers.some((peer) => levelIn(this.state, id, peer) !== 'none')
    const keepsReader = (id: string) => readersIn(this.state, id).some((reader) => remaining.includes(reader))

    return [...this.state.folders.keys()].filter((id) => isReadByPeers(id) && !keepsReader(id))
  }

  /** The IDs of the newest statements: those on which no other one builds. */
  heads(): string[] {
    return this.#graph.heads()
  }

  /** All statements, parents first, including those overruled by concurrent ones. */
  all(): Statement[] {
    return this.#graph.statements()
  }

  statements(): Uint8Array[] {
    return this.all().map(({ bytes }) => bytes)
  }

  /** Starts the use of roles with a founding statement, which makes all present members admins. Does so only once. */
  async found(): Promise<void> {
    const { self } = this.#deps.signer

    await this.record(() => {
      const { present = [], former = [] } = this.links?.roster() ?? {}
      const admins = [self, ...present.filter((peer) => peer !== self)]
      return this.hasRoles ? undefined : { kind: 'found', admins, former }
    })
  }

  /** Throws ROLE_REFUSED. */
  async assign(peer: PeerId, standing: Standing): Promise<void> {
    await this.record(() => (this.standingOf(peer) === standing ? undefined : { kind: 'role', peer, standing }))
  }

  /** Throws ROLE_REFUSED unless this machine currently has the right to record `content`. */
  requireValid(content: Content): void {
    const statement = signStatement(this.#deps.signer, { parents: this.heads(), atMs: 0, content })

    const refusal = this.#graph.copy().add(statement)
    if (refusal) throw new CoreError('ROLE_REFUSED', refusals[refusal])
  }

  /**
   * Signs and stores the content that `decide` returns, if any. Then sends it to the connected machines, unless
   * `isPushed` is false. Throws ROLE_REFUSED.
   */
  async record(decide: () => Content | undefined, { isPushed = true } = {}): Promise<Statement | undefined> {
    const { signer, clock } = this.#deps

    const statement = await this.#turns.run(async () => {
      const content = decide()
      if (!content) return undefined

      const atMs = Math.max(0, Math.round(clock.nowMs()))
      const signed = signStatement(signer, { parents: this.heads(), atMs, content })

      // Work on a copy, so that the statement takes effect only once it is stored.
      const graph = this.#graph.copy()
      const refusal = this.#tryAdd(graph, signed, signer.self)
      if (refusal) throw new CoreError('ROLE_REFUSED', refusals[refusal])

      await this.#commit(graph, [signed])
      return signed
    })

    if (statement && isPushed) await this.links?.push()
    return statement
  }

  /**
   * Stores the given statements that are signed and were within their authors' rights. Stores none if `accepts` rejects
   * the resulting state.
   */
  learn(received: readonly Uint8Array[], from: PeerId, accepts: (state: State) => boolean = () => true): Promise<void> {
    return this.#turns.run(async () => {
      const graph = this.#graph.copy()
      const news: Statement[] = []

      for (const bytes of received) {
        const checked = this.#verifyAndAdd(graph, bytes, from)
        if (checked.kind === 'added') news.push(checked.statement)
        if (checked.kind === 'refused')
          this.#deps.log.debug(`a statement about rights from ${from} was dropped: ${checked.reason}`)
      }

      if (news.length > 0 && accepts(graph.state)) await this.#commit(graph, news)
    })
  }

  /** Exchanges statements with a peer until both ledgers agree. Does nothing while this ledger is empty. */
  async syncWith(peer: PeerId, options: Abortable = {}): Promise<void> {
    if (!this.isEmpty) await this.links?.syncWith(peer, options)
  }

  /** Verifies a statement and adds it to `graph`. */
  #verifyAndAdd(graph: Graph, bytes: Uint8Array, from?: PeerId): Checked {
    try {
      const statement = decodeStatement(bytes)
      if (graph.has(statement.id)) return { kind: 'known' }
      if (!isSigned(this.#deps.signer, statement)) return { kind: 'refused', reason: 'its author has not signed it' }

      const refusal = this.#tryAdd(graph, statement, from)
      if (refusal) return { kind: 'refused', reason: String(refusals[refusal]) }

      return { kind: 'added', statement }
    } catch (error) {
      return { kind: 'refused', reason: sentenceOf(error) }
    }
  }

  /** Adds a statement that `sender` has delivered to `graph`, or returns why it is refused. */
  #tryAdd(graph: Graph, statement: Statement, sender: PeerId | undefined): keyof typeof refusals | undefined {
    if (graph.size >= ledgerLimits.statementsMax) return 'too many'

    // An author's quota limits only what it delivers itself, and not what another machine has accepted and passes on.
    const isFromAuthor = statement.author === sender
    if (isFromAuthor && this.#hasUsedQuota(graph, statement.author)) return 'too many'

    return graph.add(statement)
  }

  /** Each machine that is not an admin has a quota of statements, so that it cannot fill the ledger alone. */
  #hasUsedQuota(graph: Graph, author: PeerId): boolean {
    const quota = ledgerLimits.statementsPerMemberMax
    // There is no need to count while the whole ledger is smaller than one quota.
    if (graph.size < quota) return false
    if (this.roleOf(author) === 'admin') return false

    return graph.statements().filter((statement) => statement.author === author).length >= quota
  }

  /** Stores statements before they take effect, so that a restart cannot restore a revoked right. */
  async #commit(graph: Graph, news: readonly Statement[]): Promise<void> {
    for (const batch of chunksOf(news, limits.tableBatchMax)) {
      const rows = batch.map(({ bytes }) => ({ put: rowOf(this.#nextRow++), value: bytes }))
      await this.#deps.table.write(rows)
    }

    this.#graph = graph
    this.#listeners.emit()
  }
}

const refusals: Record<Refusal | 'unknown parent' | 'too many', Sentence> = {
  'no admin': advise`only an admin can change roles; ${memberAdvice.findAdmins}`,
  'last admin': advise`this is the last admin; ${memberAdvice.addAdminFirst}`,
  forgotten: 'that machine was forgotten, and can join again only with a new invite',
  'no member': 'only an admin or a member can read or share a private folder',
  'no writer': 'only a machine that can write to this private folder can change who reads it',
  'last writer': advise`this is the last machine that can write to the folder; ${folderAdvice.grantFirst}`,
  outranked: "only an admin can reduce an admin's access to a folder",
  'no kit': 'there is no such recovery kit',
  'no maker': advise`only an admin or the machine that made a recovery kit can revoke it; ${memberAdvice.findAdmins}`,
  'unknown parent': 'this change to access rights depends on an earlier change that this machine has not received',
  'too many': 'this machine or its cluster has reached its limit of changes to roles and access rights',
}
