// The manifests that this peer keeps without being a holder: those of the folders that are open here, and those of
// groups that it has written. A group written here is *pending* until holders have proven their copies. Until then this
// peer also keeps the blocks that the manifest lists. A *group* is a bounded list of blocks that is replicated as a
// unit. Its *manifest* stores that list, and is protected from garbage collection here by a *named root*.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { TurnsByKey } from '../../../base/turns.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../../base/worker.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockWriter } from '../../../core/ports.ts'
import { type Reason, superseded } from '../../../core/roots.ts'
import { bytes, flag, message, row } from '../../../core/shapes.ts'
import { counted } from '../../../core/units.ts'
import { PinsError } from '../errors.ts'
import type { Notice } from '../locks/notices.ts'
import { decodePinOf, encodePin, type GroupPin, isOfPin, isWanted } from '../pin.ts'
import type { GuardedCopy } from '../protection.ts'
import { byHolders } from '../safety/deletion.ts'
import type { GroupState } from '../verdict.ts'
import type { GroupsContext } from './group-access.ts'
import { groupLimits, groupTimes } from './limits.ts'
import { readManifest } from './manifest.ts'
import { PendingChecks } from './pending-checks.ts'
import { withNotices } from './record.ts'

export interface LocalGroup {
  pin: GroupPin
  /** This machine created the group, and so may append to it. */
  isMine: boolean
  isPending: boolean
}

/** The prefix of both a group's table row and its named root. */
const prefix = 'manifest/'
/** All rows with that prefix: '0' is the character after '/'. */
export const localRange = { from: prefix, to: 'manifest0' }
export const localRows = message(
  row('group', { pin: bytes('pin', limits.recordValueBytesMax), isMine: flag, isPending: flag }),
  {
    refuse: (what) => new PinsError('PIN_INVALID', `invalid group record on the disk: ${what}`),
  },
)

export class LocalGroups extends WakeableWorker {
  readonly name = 'waiting for proofs of new groups'
  readonly #deps: GroupsContext
  readonly #all = new Map<string, LocalGroup>()
  readonly #pending: PendingChecks
  /** Pending groups of removed content, which no holder will prove. */
  readonly #unwanted = new Set<string>()
  readonly #turns = new TurnsByKey<string>()
  /** The bytes written to pending groups since the last request for a garbage collection. */
  #writtenBytes = 0

  private constructor(deps: GroupsContext) {
    super()
    this.#deps = deps
    this.#pending = new PendingChecks(deps)
  }

  /** Loads the groups, and repairs mismatches of table rows and roots: before 0.4.0 a crash could separate them. */
  static async open(deps: GroupsContext): Promise<LocalGroups> {
    const local = new LocalGroups(deps)
    for (const [name, value] of [...deps.table.range(localRange)]) {
      const key = name.slice(prefix.length)
      const { pin, ...flags } = localRows.decode(value)
      const group = { ...flags, pin: decodePinOf(key, pin) as GroupPin }

      local.#remember(key, group)
      if (deps.named.kept(name)?.toString() !== group.pin.cid) await local.#write(key, group)
    }

    const namesWithoutRow = deps.named.names(prefix).filter((name) => !deps.table.get(name))
    await deps.named.release(namesWithoutRow, { kind: 'leftover' })
    return local
  }

  /** Checks the pending groups again soon, since a returning member may now prove them. */
  onMembersChanged(): void {
    for (const key of this.#pending.keys()) this.#askSoon(key)
  }

  status(): string {
    return `${counted(this.#pending.size, 'new group is', 'new groups are')} waiting for enough proven copies`
  }

  get(key: string): LocalGroup | undefined {
    return this.#all.get(key)
  }

  /** The copy that the named root `name` protects. Undefined unless its group is pending, and so keeps its blocks. */
  copyUnder(name: string | CID): GuardedCopy | undefined {
    if (typeof name !== 'string' || !name.startsWith(prefix)) return undefined

    const key = name.slice(prefix.length)
    const local = this.#all.get(key)
    return local?.isPending ? { kind: 'written', key, pin: local.pin, isHeld: false } : undefined
  }

  keys(keyPrefix: string): string[] {
    return [...this.#all.keys()].filter((key) => key.startsWith(keyPrefix))
  }

  /** Groups that may exist only here. A member that leaves waits for them. */
  unproven(): LocalGroup[] {
    const wanted = [...this.#pending.keys()].filter((key) => !this.#unwanted.has(key))
    return wanted.map((key) => this.#all.get(key)!)
  }

  /**
   * Stores a group. If the group is pending, the write is durable when this resolves. Without `isPending`, that flag
   * stays unchanged. `writer` has the manifest's new blocks.
   */
  async set(
    key: string,
    pin: GroupPin,
    flags: { isMine: boolean; isPending?: true },
    writer?: BlockWriter,
  ): Promise<void> {
    await this.#turns.run(key, async () => {
      const { custody } = this.#deps
      const before = this.#all.get(key)
      const marksPending = flags.isPending === true
      const isPending = marksPending || (before?.isPending ?? false)
      const group = { pin, isMine: flags.isMine, isPending }

      // `rewrites` is 0 if the last change was an append. The new manifest then lists all the earlier blocks too.
      const isExtension = marksPending && pin.group.rewrites === 0

      // `#write` stores the manifest's blocks together with the root. Store them sooner if they may be read before
      // that: by the check that no locked content is dropped, or by `custody`, which keeps a history of some records.
      const mayBeReadFirst = !isExtension || custody.tracks(key)
      if (mayBeReadFirst) await writer?.flush()
      if (marksPending && custody.tracks(key)) await custody.observe(key, pin)

      await this.#write(key, group, { kind: 'superseded', by: CID.parse(pin.cid), isExtension }, writer)
      if (marksPending) this.#writtenBytes += Math.max(0, pin.sizeBytes - (before?.pin.sizeBytes ?? 0))
    })
  }

  /** Adds lock notices to a pending group: until holders have proven it, this machine enforces its locks. */
  addNotices(key: string, notices: readonly Notice[]): Promise<void> {
    return this.#turns.run(key, async () => {
      const before = this.#all.get(key)
      if (!before?.isPending) return
      await this.#write(key, { ...before, pin: withNotices(before.pin, notices) })
    })
  }

  /** Keeps a group's local blocks until holders have proven their copies of the group. */
  markPending(key: string): Promise<void> {
    return this.#turns.run(key, async () => {
      const before = this.#all.get(key)
      if (before) await this.#write(key, { ...before, isPending: true })
    })
  }

  drop(key: string, reason: Reason): Promise<void> {
    return this.#turns.run(key, () => this.#drop(key, reason))
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    await this.releaseProven(this.#pending.takeDue(), { signal })
    return whileActive(Math.min(groupTimes.alignMs, this.#pending.untilNextMs()))
  }

  #askSoon(key: string): void {
    this.#pending.checkSoon(key)
    this.wake()
  }

  /** Releases the pending groups among `keys` that holders have proven. Returns the states of those still pending. */
  async releaseProven(keys: readonly string[], options: Abortable): Promise<GroupState[]> {
    const { groups } = this.#deps

    // Ask the cluster about the pending groups. Remember them as they are now, since they may change meanwhile.
    const pendingKeys = keys.filter((key) => this.#pending.has(key))
    const askedGroups = new Map(pendingKeys.map((key) => [key, this.#all.get(key)!]))
    const localPins = new Map(Array.from(askedGroups, ([key, { pin }]) => [key, pin]))
    const states = await groups.states(localPins, options)

    // Find the groups whose holders have proven enough copies to justify dropping the local one.
    const candidates = states.map((state) => ({ ...byHolders(state), key: state.key }))
    const justified = await groups.withConfirmedCopies(candidates, options)
    const proversByKey = new Map(justified.map(({ key, provers }) => [key, provers]))

    for (const { key, pin: clusterPin, report } of states) {
      const local = askedGroups.get(key)!
      // A group is unwanted if its requests have all ended or are in the trash. The trash still needs the blocks.
      if (clusterPin && !isWanted(clusterPin)) this.#unwanted.add(key)
      else this.#unwanted.delete(key)

      if (!report) {
        // No coordinator reports on this revision, so publish it again. The process may have ended, or the network
        // failed, between writing the group and publishing it.
        await groups.publish(key, local.pin, options)
      } else if (clusterPin?.pinRequests.length === 0) {
        // No request is left, not even in the trash, so no proof is needed.
        await this.#release(key, local, { kind: 'ended' })
      } else if (clusterPin && proversByKey.has(key)) {
        if (await this.#mayHaveOnlyCopy(clusterPin, options)) continue

        const provers = proversByKey.get(key)!
        await this.#release(key, local, { kind: 'proven', root: CID.parse(clusterPin.cid), provers })
      }
    }

    const isAnyReleased = states.some(({ key }) => !this.#pending.has(key))
    if (isAnyReleased) this.#collectIfWorthwhile()

    return states.filter(({ key }) => this.#pending.has(key))
  }

  /** Asks for a garbage collection, if enough has been written since the last one. */
  #collectIfWorthwhile(): void {
    if (this.#writtenBytes < groupLimits.collectBytes) return

    const { onReleased } = this.#deps
    this.#writtenBytes = 0
    onReleased()
  }

  /**
   * True if this machine may have the only copy of one of the group's blocks. Holders do not prove the blocks that the
   * manifest lists as missing, so that is the case if such a block is here, or if the manifest is unavailable.
   */
  async #mayHaveOnlyCopy(pin: GroupPin, options: Abortable): Promise<boolean> {
    const { groups, readable } = this.#deps
    if (pin.group.missing === 0) return false

    const contents = await groups.withManifest(pin, (reader, root) => readManifest(reader, root, options), options)
    return !contents || contents.missing.some(({ cid }) => readable.has(cid))
  }

  /** Stops keeping a group's blocks, unless it has changed since it was `checked`. A folder's manifest stays. */
  #release(key: string, checked: LocalGroup, reason: Reason): Promise<void> {
    return this.#turns.run(key, async () => {
      if (this.#all.get(key) !== checked) return

      const isOfFolder = !isOfPin(key)
      if (isOfFolder) await this.#write(key, { ...checked, isPending: false }, reason)
      else await this.#drop(key, reason)
    })
  }

  async #drop(key: string, reason: Reason): Promise<void> {
    const { table, named } = this.#deps
    if (!this.#all.has(key)) return

    await named.release([prefix + key], reason, table.prepare([{ delete: prefix + key }]))
    for (const collection of [this.#all, this.#pending, this.#unwanted]) collection.delete(key)
  }

  async #write(key: string, group: LocalGroup, reason = superseded, writer?: BlockWriter): Promise<void> {
    const { table, named } = this.#deps
    const { pin, isMine, isPending } = group
    const name = prefix + key
    const rows = table.prepare([{ put: name, value: localRows.encode({ pin: encodePin(pin), isMine, isPending }) }])

    await named.change({
      edits: [{ name, root: CID.parse(pin.cid), metadataOnly: !isPending }],
      reason,
      rows,
      writer,
      // Only a pending group has to be durable at once.
      isDeferred: !isPending,
    })
    this.#remember(key, group)
  }

  #remember(key: string, group: LocalGroup): void {
    this.#all.set(key, group)
    if (group.isPending) this.#askSoon(key)
    else this.#pending.delete(key)
  }
}
