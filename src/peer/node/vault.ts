// The vault: a second instance of records and pins, for the encrypted groups of private folders. Storage machines take
// part only in this instance. In a cluster of up to `ownersMax`, every member that offers space owns every record, so
// any of them can coordinate a repair or serve a recovery. The vault is opened when the ledger gets its first
// statement, so it costs nothing in a cluster without roles or private folders.
import { sentenceOf } from '../../base/errors.ts'
import { handledElsewhere } from '../../base/failures.ts'
import { Scope } from '../../base/scope.ts'
import { runWorkers, type WorkerLoop } from '../../base/worker.ts'
import { openPins, type Pins } from '../../content/pins/pins.ts'
import type { PinsDeps, PinsSettings, Roots } from '../../content/pins/ports.ts'
import { lockRootPrefix } from '../../content/pins/retention.ts'
import { openRecords, type Records } from '../../content/records/records.ts'
import type { AnswerCall, Broadcast, Fetcher, TransactionalTable } from '../../core/ports.ts'
import { prefixed } from '../../core/prefixed.ts'
import { type NamedRoots, RootsView } from '../../core/roots.ts'
import type { SealedBlocks } from '../../folders/private/sealed-blocks.ts'
import type { Ledger } from '../../network/rights/ledger.ts'
import { permitsSealed } from '../../network/rights/permits.ts'
import { vaultPrefix } from '../home/tables.ts'
import type { Circle } from './circles.ts'
import { type ClusterPorts, callsAmong } from './cluster.ts'

export interface Vault {
  readonly records: Records
  readonly pins: Pins
  /** The named roots of its pins. */
  readonly roots: NamedRoots
  readonly loops: readonly WorkerLoop[]
}

type VaultDeps = Omit<ClusterPorts, 'rules'> & { tables: Record<'members' | 'pins', TransactionalTable> } & Pick<
    PinsDeps,
    | 'store'
    | 'readable'
    | 'linksOf'
    | 'measure'
    | 'onReleased'
    | 'diskFreeBytes'
    | 'pendingWrites'
    | 'storedBytes'
    | 'lockTable'
    | 'copyLog'
  > & {
    ledger: Ledger
    circle: Circle
    fetcher: Fetcher
    sealed: Record<'store' | 'readable', SealedBlocks>
  }

type VaultSettings = PinsSettings & { isInvited: boolean }

/** The most owners that a record has. With more, every write would cost too many messages. */
const ownersMax = 16
const prefix = vaultPrefix

export class VaultOpener implements AsyncDisposable {
  opened: Vault | undefined
  readonly #deps: VaultDeps
  #settings: VaultSettings
  readonly #scope = new Scope()
  readonly #stopListening: () => void
  #opening: Promise<Vault> | undefined

  private constructor(deps: VaultDeps, settings: VaultSettings) {
    this.#deps = deps
    this.#settings = settings
    this.#stopListening = deps.ledger.onChange(() => {
      this.need().catch((error: unknown) => deps.log.warn(`private folders are not available: ${sentenceOf(error)}`))
    })
    deps.ledger.whenApplied = async () => void (await this.#opening?.catch(handledElsewhere))
  }

  static async open(deps: VaultDeps, settings: VaultSettings): Promise<VaultOpener> {
    const opener = new VaultOpener(deps, settings)
    // Open the vault for locks even if the ledger is empty. Locks remain after this machine has left its cluster, and
    // they expire only while the vault is open.
    if (!deps.ledger.isEmpty || deps.store.pins.names(prefix + lockRootPrefix).length > 0) await opener.need()
    // Otherwise any vault roots are left over from a cluster that this machine has left.
    else await deps.store.pins.release(deps.store.pins.names(prefix), { kind: 'leftover' })
    return opener
  }

  need(): Promise<Vault> {
    this.#opening ??= this.#open().catch((error: unknown) => {
      this.#opening = undefined
      throw error
    })
    return this.#opening
  }

  change(settings: Parameters<Pins['updateSettings']>[0]): void {
    this.#settings = { ...this.#settings, ...settings }
    this.opened?.pins.updateSettings({ ...settings, copies: ownersMax })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopListening()
    await this.#opening?.catch(handledElsewhere)
    await this.#scope.close()
  }

  async #open(): Promise<Vault> {
    const { ledger, circle, tables } = this.#deps
    await using scope = new Scope()
    const calls = callsAmong(this.#deps, circle)
    const openCalls = ({ protocol, answer }: { protocol: string; answer: AnswerCall }) =>
      calls({ protocol: protocol.replace('/potluck/', '/potluck/vault-'), answer })
    const common = { ...this.#deps, ...circle, openCalls }
    const records = scope.use(
      await openRecords(
        {
          ...common,
          table: prefixed(tables.members, `${prefix}records/`),
          broadcast: vaultBroadcast(this.#deps),
          permits: (write) => permitsSealed(ledger, write),
        },
        { copies: ownersMax, isInvited: this.#settings.isInvited, isAvailableOnly: true },
      ),
    )
    const stores = storeOf(this.#deps)
    const pins = scope.use(
      await openPins(
        {
          ...common,
          records,
          roots: noRoots,
          ...stores,
          table: prefixed(tables.members, `${prefix}pins/`),
          readableTable: tables.pins,
          lockTable: this.#deps.lockTable && prefixed(this.#deps.lockTable, prefix),
          standby: (peer) => ledger.roleOf(peer) === 'storage',
        },
        { ...this.#settings, copies: ownersMax },
      ),
    )
    const loops = runWorkers(scope, this.#deps, [...records.workers, ...pins.workers])
    this.#scope.use(scope.move())
    this.opened = { records, pins, roots: stores.store.pins, loops }
    return this.opened
  }
}

/** Owners receive a write directly from its author, so it is broadcast only if some members are not owners. */
function vaultBroadcast({ broadcast, circle }: VaultDeps): Broadcast {
  const isNeeded = (): boolean => {
    const { members } = circle.membership.view()
    return members.length > ownersMax || members.some(({ capacity }) => capacity === 0)
  }
  return {
    publish: async (topic, bytes) => (isNeeded() ? await broadcast.publish(`${topic}/vault`, bytes) : 0),
    subscribe: (topic, listener) => broadcast.subscribe(`${topic}/vault`, listener),
  }
}

function storeOf({ store, sealed }: VaultDeps): Pick<PinsDeps, 'store' | 'readable'> {
  const blocks = sealed.store
  return {
    readable: sealed.readable,
    store: {
      pins: new RootsView(store.pins, { prefix }),
      has: (cid) => blocks.has(cid),
      sizeOf: (cid) => blocks.sizeOf(cid),
      isReference: (cid) => blocks.isReference(cid),
      get: (cid, options) => blocks.get(cid, options),
      unverified: (cid, options) => blocks.unverified(cid, options),
      lease: (reason, options) => blocks.lease(reason, options),
      writer: (lease) => blocks.writer(lease),
      onLost: (listener) => store.onLost(listener),
      countHeld: (begin) => store.countHeld(begin),
      heldSizeOf: (cid) => store.heldSizeOf(blocks.sourceOf(cid)?.hidden ?? cid),
      get hasLosses() {
        return store.hasLosses
      },
      get heldBytes() {
        return store.heldBytes
      },
      get lostBytes() {
        return store.lostBytes
      },
    },
  }
}

/** The vault stores only groups, so it has no pinned roots. */
const noRoots: Roots = { has: () => false, list: () => [], add: async () => {}, remove: async () => false }
