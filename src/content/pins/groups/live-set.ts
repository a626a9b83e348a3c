// The groups of a folder, as one machine knows them. A *group* is a bounded list of blocks that is replicated as a
// unit, and its *manifest* stores that list. The machine follows the groups' records, keeps their manifests, and
// indexes their blocks, so that it can tell which blocks of a new state are in no group yet. The *covered* state is the
// last one whose blocks were all found in groups.
//
// A manifest has three sections: the `live` blocks, `retired` ones that are about to be released, and `missing` ones
// that no machine had. An *append* adds blocks to a group, and a *rewrite* may also remove some. coverage.ts decides
// what to append, and manifest-rewrites.ts what to rewrite. In a private folder the blocks are *sealed* (encrypted).
//
// A `pin` here is the record of a group. `deps.groups` reads and writes those records in the cluster, and `deps.local`
// has the revision of each group whose manifest is stored on this machine.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { logged, missingBlock, useFallback } from '../../../base/failures.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { acceptPartial, Inconclusive } from '../../../core/inconclusive.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Lease } from '../../../core/ports.ts'
import type { Kind } from '../../../core/walk.ts'
import type { StoredSet } from '../folder-set.ts'
import { type GroupPin, mergePins, prefixOfSet } from '../pin.ts'
import type { Entry, Sealing } from '../ports.ts'
import { byHolders } from '../safety/deletion.ts'
import type { GroupState } from '../verdict.ts'
import { fitInto, hasNewPlacement, hasShrunk, recordAfterAppend, recordAfterRewrite, sizeIn } from './group-changes.ts'
import { LiveIndex, openBasis } from './live-index.ts'
import {
  appendToManifest,
  type Built,
  basisOf,
  buildManifest,
  type Contents,
  compareManifests,
  type Difference,
  noContents,
  readManifest,
} from './manifest.ts'
import { compareRevisions, type Placement } from './record.ts'
import { sealKnown } from './seal-known.ts'
import type { SetBuilderDeps } from './set-builder.ts'
import { newGroup, Tails } from './tails.ts'

export interface LiveSetDeps extends SetBuilderDeps {
  /** Set for a private folder. Its manifests list sealed blocks, while this set's methods use plaintext CIDs. */
  sealing?: Sealing
}

export interface Append extends Abortable {
  kind: Kind
  /** Identifies the folder state for which the blocks are appended. The manifest stores it. */
  basis: Uint8Array
  /** The root of the folder's state, if all its blocks are in groups after this append. */
  subject?: CID | undefined
  /** Chooses the placement if a new group is needed. `holding`: members that have some of the folder already. */
  placement: (holding: ReadonlySet<PeerId>) => Promise<Placement>
  label: string
}

interface Appended {
  key: string
  count: number
}

export const coveredRow = (id: string): string => `covered/${id}`

export class LiveSet implements StoredSet {
  readonly deps: LiveSetDeps
  /** The newest known record of each group that has not ended. */
  readonly records = new Map<string, GroupPin>()
  /** Groups whose record was last found missing, or older than what this machine knows. */
  readonly unrecorded = new Set<string>()
  /** True once enough members have answered a listing of the groups. Until then `records` may lack some. */
  #isListed = false
  readonly #id: string
  readonly #stopWatchingBySet = new Map<string, () => void>()
  /** Groups whose record is newer than the manifest that is kept here, or has ended. */
  readonly #stale = new Set<string>()
  /** Groups whose newest manifest could not be read at the last attempt. */
  readonly #unavailable = new Set<string>()
  /** Groups whose record is on its way to its coordinator. */
  readonly #publishing = new Set<string>()
  readonly #index: LiveIndex
  readonly #tails: Tails
  /** Called when a record shows a new placement, or a manifest that has not been read here. */
  onChange: () => void = () => {}
  /** Gets each record as it was read, before it is merged. `isNewVersion`: it came in a notification of a change. */
  onNoted: (key: string, received: GroupPin, isNewVersion: boolean) => void = () => {}

  constructor(deps: LiveSetDeps, id: string) {
    this.deps = deps
    this.#id = id
    this.#index = new LiveIndex(deps)
    this.#tails = new Tails(deps, this)
    this.follow(id)
  }

  /**
   * Starts watching a set's records. A folder that was shared twice under one name has several sets, and this machine
   * creates groups only in its own.
   */
  follow(id: string): void {
    if (this.#stopWatchingBySet.has(id)) return

    const { groups, local } = this.deps
    for (const key of local.keys(prefixOfSet(id))) this.records.set(key, local.get(key)!.pin)

    const isNewVersion = true
    const stop = groups.watch(id, (key, pin) => this.note(key, pin, isNewVersion))
    this.#stopWatchingBySet.set(id, stop)
  }

  [Symbol.dispose](): void {
    for (const stop of this.#stopWatchingBySet.values()) stop()
  }

  get covered(): CID | undefined {
    const bytes = this.deps.table.get(coveredRow(this.#id))
    return bytes && CID.decode(new Uint8Array(bytes))
  }

  async setCovered(root: CID | undefined): Promise<void> {
    if (!root && !this.covered) return

    const row = coveredRow(this.#id)
    const write = root ? { put: row, value: root.bytes } : { delete: row }
    await this.deps.table.write([write], { isDeferred: root !== undefined })
  }

  /** False while a known change of a manifest has not been read. */
  get isCurrent(): boolean {
    return this.#stale.size === 0
  }

  /** The groups with a change that has not been read. Undefined unless reading each of them has failed. */
  get unreadable(): ReadonlySet<string> | undefined {
    return this.#stale.isSubsetOf(this.#unavailable) ? new Set(this.#stale) : undefined
  }

  /** True while a change that may have removed blocks has not been read: `covered` may not hold any more. */
  get mayHaveShrunk(): boolean {
    return [...this.#stale].some((key) => {
      if (!this.deps.local.get(key)) return false

      const pin = this.records.get(key)
      if (pin === undefined) return true // The group has ended.

      const isLastChangeRewrite = pin.group.rewrites > 0
      return isLastChangeRewrite
    })
  }

  /** Merges a group's record into `records`, and marks the group as stale if its manifest must be read or dropped. */
  note(key: string, received: GroupPin, isNewVersion = false): void {
    const previous = this.records.get(key)
    // `mergePins` would unite the two lists of holders, so take the list from the received record.
    const pin = (previous ? { ...mergePins(previous, received), holders: received.holders } : received) as GroupPin

    // A group ends when no request to keep it is left.
    const isEnded = pin.pinRequests.length === 0
    const isReceivedOutdated = !isEnded && compareRevisions(pin, received) > 0
    if (isReceivedOutdated) this.unrecorded.add(key)
    else this.unrecorded.delete(key)
    this.onNoted(key, received, isNewVersion)

    if (isEnded) this.#noteEnded(key, pin, previous)
    else this.#noteActive(key, pin, previous)
  }

  #noteEnded(key: string, pin: GroupPin, previous: GroupPin | undefined): void {
    this.records.delete(key)

    const mustDropManifest = this.deps.local.get(key) !== undefined
    if (mustDropManifest) this.#stale.add(key)

    // The end of a group that was not known here changes nothing.
    if (!previous) return
    if (mustDropManifest || hasNewPlacement(pin, previous)) this.onChange()
  }

  #noteActive(key: string, pin: GroupPin, previous: GroupPin | undefined): void {
    this.records.set(key, pin)

    const local = this.deps.local.get(key)
    const mustReadManifest = !local || compareRevisions(pin, local.pin) > 0
    if (mustReadManifest) this.#stale.add(key)

    const hasNewManifest = mustReadManifest && pin.cid !== previous?.cid
    if (hasNewManifest || hasNewPlacement(pin, previous)) this.onChange()
  }

  /** Lists the groups again. Returns false if silent members may know of further groups or revisions. */
  async refresh(options: Abortable & { unreached?: Set<PeerId> }): Promise<boolean> {
    const unlisted = new Set(this.records.keys())
    let isConclusive = true
    for (const id of this.#stopWatchingBySet.keys()) {
      const listed = await this.deps.groups.list(id, options)
      if (listed instanceof Inconclusive) isConclusive = false
      for (const [key, pin] of acceptPartial(listed)) {
        this.note(key, pin)
        unlisted.delete(key)
      }
    }

    for (const key of unlisted) this.unrecorded.add(key)
    this.#isListed ||= isConclusive
    return isConclusive
  }

  /** False if silent members may have groups that this machine has never heard of. */
  async knowsAllGroups(options: Abortable): Promise<boolean> {
    return this.#isListed || (await this.refresh(options))
  }

  /** Asks each group's coordinator for its copies, and merges the records that they report. */
  async states(options: Abortable): Promise<GroupState[]> {
    const publishingAtStart = new Set(this.#publishing)
    const states = await this.deps.groups.states(new Map(this.records), options)
    for (const { key, pin, report } of states) {
      if (report && pin) this.note(key, pin)
      else this.unrecorded.add(key)
    }

    const active = states.filter(({ key }) => this.records.has(key))
    return active.map((state) => {
      // A coordinator cannot report on a record that was still on its way to it.
      const isBehind = !state.report && publishingAtStart.has(state.key)
      return isBehind ? { ...state, isBehind: true } : state
    })
  }

  /**
   * True if online machines have proven as many copies of every group as are wanted and possible, so that other copies
   * of the blocks may be deleted.
   */
  async makesRedundant(options: Abortable): Promise<boolean> {
    if (!(await this.knowsAllGroups(options))) return false

    const states = await this.states(options)
    const provenAndNeededCopies = states.map(byHolders)
    return await this.deps.groups.areJustified(provenAndNeededCopies, options)
  }

  /** Blocks in the section `missing`, by group. */
  get missing(): ReadonlyMap<string, readonly Entry[]> {
    return this.#index.missing
  }

  /** The first group that lists a block as live. Needs `sync`. */
  groupOf(cid: CID): string | undefined {
    return this.#index.groupOf(cid)
  }

  /** Blocks that are listed as missing, and in no group as live. Needs `sync`. */
  ungrouped(): CID[] {
    const cids = [...this.missing.values()].flat().map(({ cid }) => cid)
    return cids.filter((cid) => !this.groupOf(cid))
  }

  /** Reads the manifests that have changed. If one is unavailable, its previous revision stays in use. */
  async sync({ signal }: Abortable): Promise<void> {
    const { local, log } = this.deps

    for (const key of [...this.#stale]) {
      const pin = this.records.get(key)
      this.#stale.delete(key)
      this.#unavailable.delete(key)
      if (!pin) {
        await this.invalidate()
        await local.drop(key, { kind: 'ended' })
        continue
      }

      const isRead = await this.#readManifestChange(key, pin, signal).catch((error: unknown) => {
        log.debug(`the manifest of ${key} is unavailable: ${sentenceOf(error)}`)
        return false
      })
      if (!isRead) {
        this.#stale.add(key)
        this.#unavailable.add(key)
      }
      signal?.throwIfAborted()
    }

    if (!this.#index.isBuilt) await this.#buildIndex(signal)
  }

  /** A group's manifest as it is kept here. */
  async contents(key: string, options: Abortable): Promise<(Contents & { basis: Uint8Array }) | undefined> {
    const local = this.deps.local.get(key)
    return local && (await readManifest(this.deps.store, CID.parse(local.pin.cid), options))
  }

  get isSealed(): boolean {
    return this.deps.sealing !== undefined
  }

  /** Reads and decrypts the basis (see `Append`) of a manifest that is stored here. */
  async basisOf(manifest: CID, options: Abortable): Promise<Uint8Array> {
    return openBasis(this.deps, await basisOf(this.deps.store, manifest, options))
  }

  /**
   * The plaintext root of the folder state that a group's record names as its `subject`. `earlier`: manifests that may
   * list the state's blocks, besides the current ones.
   */
  async stateOf(subject: CID, earlier: readonly CID[], options: Abortable): Promise<CID> {
    return (await this.deps.sealing?.stateOf(subject, earlier, options)) ?? subject
  }

  /**
   * Appends as many of the entries as fit into one group, and returns how many. Live blocks must be stored locally and,
   * for a private folder, already sealed.
   */
  async append(section: 'live' | 'missing', entries: readonly Entry[], how: Append): Promise<Appended> {
    const { groups, store, random, sealing } = this.deps
    const { kind, signal } = how
    const basis = (await sealing?.sealBytes(how.basis)) ?? how.basis

    // These may be the very blocks that another machine has appended, in a manifest that has not been read here.
    if (section === 'live' && !this.isCurrent) {
      const repeated = await this.#repeatAppend(entries, { ...how, basis })
      if (repeated) return repeated
    }

    // The *tail* is this machine's group that still has room. Without one, a new group is begun.
    const tail = await this.#tails.find(kind, sizeIn(section, entries[0]!), { signal })
    const before = tail ? this.records.get(tail)! : await newGroup(this.records, this.deps, how)
    const key = tail ?? prefixOfSet(this.#id) + Buffer.from(random.bytes(9)).toString('base64url')

    const addition = fitInto(before, section, entries, groups.bytesMax)
    const taken = entries.slice(0, addition.count)
    const manifest = tail ? CID.parse(before.cid) : undefined
    const added = { [section]: taken, basis, isSealed: this.isSealed }
    const built = await appendToManifest(store, manifest, added, { signal })
    const pin = recordAfterAppend(this.deps, before, built.root, addition, how)

    await this.#storeManifest(key, pin, built, { isAppend: true, signal })
    this.#tails.appended(kind, key)
    this.#index.add(key, { ...noContents, [section]: taken })
    await this.#publish(key, pin, signal)
    return { key, count: addition.count }
  }

  /**
   * Tries to rebuild a manifest that could not be fetched. A writer may go offline before any member has fetched the
   * manifest that its record names. Repeating the same append here reproduces that manifest.
   */
  async #repeatAppend(entries: readonly Entry[], { kind, basis, signal }: Append): Promise<Appended | undefined> {
    const { local, store } = this.deps
    for (const key of [...this.#stale]) {
      const pin = this.records.get(key)
      const localPin = local.get(key)?.pin
      if (pin?.group.kind !== kind) continue

      // Repeat an append of as many blocks as the record has gained. It was the same one if the CIDs are equal.
      const count = pin.group.blocks - (localPin?.group.blocks ?? 0)
      if (count <= 0 || count > entries.length) continue

      const added = { ...noContents, live: entries.slice(0, count), basis, isSealed: this.isSealed }
      const localManifest = localPin && CID.parse(localPin.cid)
      const built = await appendToManifest(store, localManifest, added, { signal }).catch(useFallback)
      if (!built?.root.equals(CID.parse(pin.cid))) continue

      using lease = store.lease('manifest')
      await using writer = store.writer(lease)
      for (const block of built.blocks) await writer.put(block, { signal })
      await local.set(key, pin, { isMine: false, isPending: true }, writer)

      this.#index.add(key, added)
      if (this.records.get(key)?.cid === pin.cid) this.#stale.delete(key)
      return { key, count }
    }
    return undefined
  }

  /**
   * Replaces a group's manifest. `isChecked`: the caller knows that the covered state needs none of the removed blocks.
   */
  async rewrite(
    key: string,
    contents: Contents & { basis: Uint8Array },
    { of: before, isChecked = false, signal }: Abortable & { of: GroupPin; isChecked?: boolean },
  ): Promise<void> {
    const { store } = this.deps

    const built = buildManifest(contents, contents.basis, this.isSealed)
    const pin = recordAfterRewrite(before, built.root, contents)

    const blocks = new Map(built.blocks.map((block) => [keyOfBlock(block.cid), block]))
    const reader = { get: async (cid: CID) => blocks.get(keyOfBlock(cid)) ?? (await store.get(cid)) }
    const compare = (from: CID | undefined) => compareManifests(reader, from, built.root, { signal })
    const difference = await this.#compareWithLocal(key, compare, signal)

    const save = () => this.#storeManifest(key, pin, built, { isAppend: false, signal })
    await this.#apply(key, difference, { isChecked, save })
    await this.#publish(key, pin, signal)
  }

  async #readManifestChange(key: string, pin: GroupPin, signal: AbortSignal | undefined): Promise<boolean> {
    const { groups, local, store } = this.deps
    const localGroup = local.get(key)
    if (localGroup && compareRevisions(pin, localGroup.pin) <= 0) return true

    using lease = store.lease('manifest')
    const read = (from: CID | undefined): Promise<Difference | undefined> =>
      groups.withManifest(pin, (reader, root) => compareManifests(reader, from, root, { signal }), { lease, signal })
    const difference = await this.#compareWithLocal(key, read, signal)
    if (!difference) return false

    await sealKnown(this.deps, difference.added.live, { signal })

    // If another machine has appended to this machine's group, it is using a copy of this home directory. This machine
    // then stops appending to the group.
    const isMine = localGroup?.isMine === true && pin.group.revision === localGroup.pin.group.revision
    await this.#apply(key, difference, { isChecked: false, save: () => local.set(key, pin, { isMine }) })
    return true
  }

  /**
   * Calls `compare` with the root of the group's local manifest, or with undefined if there is none. A damaged manifest
   * counts as none, and also clears the index and the covered state.
   */
  async #compareWithLocal<T>(
    key: string,
    compare: (from: CID | undefined) => Promise<T>,
    signal: AbortSignal | undefined,
  ): Promise<T> {
    const localGroup = this.deps.local.get(key)
    if (!localGroup) return await compare(undefined)

    const from = CID.parse(localGroup.pin.cid)
    try {
      if (this.deps.store.has(from)) return await compare(from)
    } catch (error) {
      if (signal?.aborted) throw error

      // If the local manifest is readable, the error has another cause.
      const contents = await this.contents(key, { signal }).catch(missingBlock)
      if (contents) throw error
    }

    // The local manifest is missing or unreadable.
    await this.invalidate()
    return await compare(undefined)
  }

  /**
   * Saves a changed manifest and updates the index. If blocks were removed, the covered state is cleared first, unless
   * `isChecked`.
   */
  async #apply(
    key: string,
    difference: Difference,
    { isChecked, save }: { isChecked: boolean; save: () => Promise<void> },
  ): Promise<void> {
    const { added, removed } = difference
    const isShrunk = hasShrunk(difference)
    if (isShrunk && !isChecked) await this.setCovered(undefined)

    await save()

    // A dropped index ignores the two updates, and the next `sync` rebuilds it from the manifests.
    if (isShrunk) this.#index.drop()
    this.#index.unlist(key, removed.live)
    this.#index.add(key, added)
  }

  /**
   * Forces a reread of the manifests and the whole state. With `manifestsOnly`, the state is reread only if a manifest
   * is lost.
   */
  async invalidate({ manifestsOnly = false } = {}): Promise<void> {
    if (!manifestsOnly) await this.setCovered(undefined)
    this.#index.drop()
  }

  async #buildIndex(signal: AbortSignal | undefined): Promise<void> {
    const { local, clock } = this.deps
    const breaks = new Breaks(clock)

    this.#index.begin()
    try {
      for (const key of [...this.records.keys()]) {
        await breaks.due({ signal })
        const contents = await this.contents(key, { signal }).catch(logged(this.deps.log, 'read a manifest', signal))
        signal?.throwIfAborted()
        if (contents) this.#index.add(key, contents)
        else if (local.get(key)) await this.#refetchDamaged(key)
      }
    } catch (error) {
      this.#index.drop()
      throw error
    }
  }

  /** Refetches a manifest whose local copy is corrupt. If that fails, the group's blocks count as ungrouped. */
  async #refetchDamaged(key: string): Promise<void> {
    const { groups, local, store } = this.deps
    const { pin, isPending } = local.get(key)!

    using lease = store.lease('manifest')
    const contents = await groups
      .withManifest(pin, (reader, root) => readManifest(reader, root), { lease })
      .catch(logged(this.deps.log, 'fetch a damaged manifest again'))
    if (contents) return this.#index.add(key, contents)

    await this.setCovered(undefined)
    // Do not drop a pending group (see local-groups.ts), because it keeps blocks that may exist nowhere else. Only stop
    // appending to it.
    if (isPending) return await local.set(key, pin, { isMine: false })
    await local.drop(key, { kind: 'damaged' })
    this.#stale.add(key)
  }

  async #storeManifest(
    key: string,
    pin: GroupPin,
    { blocks }: Built,
    { isAppend, signal }: Abortable & { isAppend: boolean },
  ): Promise<void> {
    const { store, local } = this.deps

    using lease: Lease = store.lease('manifest')
    await using writer = store.writer(lease)
    for (const block of blocks) await writer.put(block, { signal })

    // Mark the group pending even after a rewrite, so that `LocalGroups` publishes its record if `#publish` fails.
    const isMine = isAppend || local.get(key)?.isMine === true
    await local.set(key, pin, { isMine, isPending: true }, writer)

    const previous = this.records.get(key)
    const merged = previous ? (mergePins(previous, pin) as GroupPin) : pin
    this.records.set(key, merged)
  }

  async #publish(key: string, pin: GroupPin, signal: AbortSignal | undefined): Promise<void> {
    this.#publishing.add(key)
    const publishing = this.deps.groups.publish(key, pin, { signal })
    const published = await publishing.finally(() => this.#publishing.delete(key))
    this.note(key, published)
  }
}
