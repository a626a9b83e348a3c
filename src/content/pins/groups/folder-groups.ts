// Implements `FolderSet`, mostly by querying a folder's groups for their blocks and proven copies. folder-set.ts
// documents the methods and terms, and grouping.ts has the worker that changes the groups.
//
// A *group* is a list of blocks that is replicated as a unit, and its *manifest* stores that list. A folder's state is
// *covered* once all its blocks are in groups. Until then, other machines *stage* a commit: they temporarily hold
// manifests of its new blocks. A copy is *proven* once its holder has passed an audit. A private folder's manifests
// list *sealed* (encrypted) blocks. A state's `top.names` is the root of its file list.
//
// From `LiveSet` come `covered`, the last covered state, and two flags. `isCurrent` is false while a group has a change
// that has not been read here. `mayHaveShrunk` is true if that change may have removed blocks, so that `covered` cannot
// be trusted.

import { CID } from 'multiformats/cid'
import type { Replication } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import { loggedUnlessAborted } from '../../../base/failures.ts'
import { lazy } from '../../../base/lazy.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { Block, codecs, keyOfBlock } from '../../../core/block.ts'
import { BlockIndex } from '../../../core/block-index.ts'
import type { PeerId } from '../../../core/peer.ts'
import { walkBlocks } from '../../../core/walk.ts'
import type {
  BlockLevels,
  FolderSet,
  Listed,
  OpaqueState,
  Probed,
  Proven,
  ProvenOptions,
  ReplicatedFolder,
} from '../folder-set.ts'
import type { FolderDeps } from '../locks/announcer.ts'
import { inForce } from '../locks/notices.ts'
import { copiesOf, type GroupPin } from '../pin.ts'
import type { Entry } from '../ports.ts'
import { byOtherHolders } from '../safety/deletion.ts'
import { type Parts, spreadOf, zonesIn } from '../safety/tolerance.ts'
import {
  type GroupState,
  holdersOf,
  isDown,
  isSubject,
  summarize,
  withoutCopies,
  withRecentCopies,
} from '../verdict.ts'
import { Grouping } from './grouping.ts'
import { groupLimits } from './limits.ts'
import { plainEntries } from './live-index.ts'
import { LiveSet } from './live-set.ts'
import { LostFileFinder } from './lost-files.ts'
import { buildManifest, bytesOf, entryOf, noContents } from './manifest.ts'
import { RecentCopies } from './recent-copies.ts'

/** What `provenBy` has found out, from which it later decides whether a staged manifest is redundant. */
interface Proofs {
  /** The blocks that are in no group, by `keyOfBlock`. */
  ungroupedBlocks: ReadonlySet<string>
  /** The keys of the groups that lack proven copies. The members are asked only at the first call. */
  unconfirmedGroups: () => Promise<ReadonlySet<string>>
}

export class FolderGroups extends LiveSet implements FolderSet {
  readonly worker: Grouping
  readonly readable: FolderSet['readable']
  readonly #folder: ReplicatedFolder
  readonly #deps: FolderDeps
  readonly #recent: RecentCopies
  readonly #lostFiles: LostFileFinder
  readonly #stopListening: () => void

  constructor(folder: ReplicatedFolder, deps: FolderDeps) {
    super(deps, folder.options.id)
    this.readable = deps.readable
    this.#folder = folder
    this.#deps = deps
    this.#recent = new RecentCopies(deps.clock)
    this.worker = new Grouping(folder, deps, this)
    this.#lostFiles = new LostFileFinder(folder, deps.hooks, this)

    this.#stopListening = deps.store.onLost(() => {
      this.#recent.forget()
      this.worker.noteLoss()
    })
  }

  override [Symbol.dispose](): void {
    this.#stopListening()
    super[Symbol.dispose]()
  }

  get isActive(): boolean {
    return this.worker.isActive
  }

  get hasNotices(): boolean {
    return this.records.values().some(({ group }) => inForce(group.locks).length > 0)
  }

  onCovered(listener: () => void): () => void {
    return this.worker.covered.add(listener)
  }

  appendNow(): void {
    this.worker.appendNow()
  }

  async load(options: Abortable): Promise<void> {
    for (const id of this.#folder.ids) this.follow(id)
    if (!this.worker.isLoaded) await this.refresh(options)
  }

  /** The copies of the current state, and the files that are lost. */
  async status(options: Abortable): Promise<Replication> {
    const { state, options: opened } = this.#folder
    const { cid } = state
    const { top } = state.state

    const wasCovered = this.covered?.equals(cid) === true
    const knowsAll = await this.knowsAllGroups(options)
    const states = await this.states(options)

    // A view or a paused folder does not group its states itself, so it relies on what the groups' records say.
    const groupsItself = !opened.isView && !opened.isPaused
    let isCovered = wasCovered && !this.mayHaveShrunk
    if (!isCovered && !groupsItself && cid) isCovered = await this.#isRecordedAsCovered(states, cid, options)

    const { hooks, membership } = this.#deps
    const summary = summarize(states, hooks.copies(), zonesIn(membership))
    const { lost, isOutdated } = await this.#lostFiles.find(states, options)

    const noCopies = { ...withoutCopies(summary), ...(lost && { lost }) }
    if (lost?.files) return { ...noCopies, state: 'unavailable' }
    if (!knowsAll)
      return { ...noCopies, state: 'waiting', why: 'too few machines answer to count its copies', cause: 'away' }

    // The groups' copies are copies of the folder if the groups cover it, and the search for losses is still valid.
    const isSearchValid = !isOutdated && (!lost || cid === state.cid)
    if (isCovered && isSearchValid) {
      return lost ? { ...summary, lost } : this.#withRecentCopies({ ...summary }, states, top?.names)
    }

    const why = opened.isPaused
      ? 'the folder is paused on this machine, and its latest changes have no proven copies'
      : this.worker.failure
    if (why !== undefined) return { ...noCopies, state: 'waiting', why, cause: 'failing' }

    return lost ? noCopies : this.#withRecentCopies(noCopies, states, top?.names)
  }

  /** Machines that have just confirmed a commit count as copies for a short time, while its groups are being proven. */
  #withRecentCopies(verdict: Replication, states: GroupState[], mapRoot: CID | undefined): Replication {
    const recent = this.#recent.of(mapRoot)
    if (!recent) return verdict

    const online = recent.map((peers) => peers.filter((peer) => this.#deps.presence.seesPeer(peer)))
    return withRecentCopies(verdict, states, online)
  }

  /** Remembers who has the next state, for `#withRecentCopies`. `stagers`: who staged each of its manifests. */
  noteStaged({ top: next }: OpaqueState, stagers: Parts): void {
    const { cid } = this.#folder.state
    const { top } = this.#folder.state.state
    const isCovered = this.covered?.equals(cid) && this.isCurrent && !this.mayHaveShrunk

    // The next state consists of the present one and the staged manifests. Take the holders of the present one from the
    // records or from the last commit, whichever are spread more widely.
    const recorded = isCovered ? this.#nonEmptyGroups().map(([, { proven = [] }]) => proven) : []
    const recent = this.#recent.of(top?.names) ?? []
    const presentHolders = spreadOf(recorded) > spreadOf(recent) ? recorded : recent

    const isPresentAccountedFor = !top || presentHolders.length > 0
    if (next && isPresentAccountedFor) this.#recent.note(next.names, [...presentHolders, ...stagers])
  }

  /** The groups that list any block. */
  #nonEmptyGroups(): [string, GroupPin][] {
    return [...this.records].filter(([, { group }]) => group.blocks > 0)
  }

  /** True if a group's record names `root` as its state. In a private folder, it does so by one of its sealed CIDs. */
  async #isRecordedAsCovered(states: readonly GroupState[], root: CID, options: Abortable): Promise<boolean> {
    const sealedNames = await this.#deps.sealing?.namesOf([root], options)
    const names = sealedNames?.[0] ?? [root]
    return names.some((name) => isSubject(states, name))
  }

  /** True if other machines have enough proven copies of every group, or `needed` copies if that is given. */
  async isProvenElsewhere(needed?: number): Promise<boolean> {
    if (!this.worker.isLoaded || !(await this.knowsAllGroups({}))) return false

    const { self, readable, groups } = this.#deps
    const isHolder = this.#folder.state.roots.keeps === 'all'
    const states = (await this.states({})).filter(({ pin }) => pin?.group.blocks !== 0)
    const cases = states.map((state) => ({ ...byOtherHolders(state, self, isHolder), ...(needed && { needed }) }))

    const isHeld = await groups.areJustified(cases)
    return isHeld && !this.mayHaveShrunk && !this.ungrouped().some((cid) => readable.has(cid))
  }

  async survey(options: Abortable): ReturnType<FolderSet['survey']> {
    const wasCovered = this.covered?.equals(this.#folder.state.cid) === true
    for (const id of this.#folder.ids) this.follow(id)
    const isListed = await this.refresh(options)
    const states = await this.states(options)
    const isIntact = isListed && !states.some(({ pin }) => pin?.group.missing)

    return { states, isIntact, isComplete: isIntact && wasCovered && !this.mayHaveShrunk }
  }

  /** The state that is covered here, and the newest one that a group's record names as covered (its `subject`). */
  async groupedStates(options: Abortable): Promise<CID[]> {
    const pins = [...this.records.values()].filter(({ group }) => group.subject)
    const [newest] = pins.sort((a, b) => (b.label?.atMs ?? 0) - (a.label?.atMs ?? 0))
    const states = this.covered && !this.mayHaveShrunk ? [this.covered] : []
    if (newest) states.push(await this.stateOf(CID.parse(newest.group.subject!), [], options))

    return states
  }

  /** Gives each block the lowest risk level of any group that lists it. */
  async levels(all: readonly (GroupState & { level: number })[], { signal }: Abortable): Promise<BlockLevels> {
    const { groups, sealing, readable, random } = this.#deps
    const listed = new BlockIndex(random)
    const heldSealed = new BlockIndex(random)

    let isComplete = true
    // The highest level goes first, so that lower ones overwrite it.
    for (const { pin, level } of all.toSorted((a, b) => b.level - a.level)) {
      const contents = pin && (await groups.contents(pin, { signal }))
      if (!contents || contents === 'lost') {
        isComplete = false
        continue
      }

      for (const entry of contents.live) {
        const plain = sealing?.plainOf(entry)
        listed.set(plain ?? entry.cid, level)
        if (plain && level > 0 && readable.has(entry.cid)) heldSealed.set(plain)
      }
    }

    return { levelOf: (cid) => listed.get(cid), isHere: (cid) => readable.has(cid) || heldSealed.has(cid), isComplete }
  }

  /** Returns the blocks of the groups that no holder has proven, and keeps them here until one has. */
  async keepUnproven(options: Abortable): ReturnType<FolderSet['keepUnproven']> {
    const blocks: Awaited<ReturnType<FolderSet['keepUnproven']>> = []
    await this.sync(options)

    for (const state of await this.states(options)) {
      if (holdersOf(state).length > 0 || state.report?.absent?.length) continue

      await this.#deps.local.markPending(state.key)
      const { live = [] } = (await this.contents(state.key, options)) ?? {}
      for (const { cid, sizeBytes } of plainEntries(this.#deps, live) ?? []) blocks.push({ cid, sizeBytes })
    }
    return blocks
  }

  probe(blocks: readonly CID[], options: Abortable): Promise<Probed> {
    return this.#deps.groups.probe(blocks, options)
  }

  async blocksOf(contents: readonly CID[], options: Abortable): Promise<CID[]> {
    const blocks: CID[] = []
    const collect = (cid: CID): undefined => {
      blocks.push(cid)
    }

    for (const root of contents) await walkBlocks(this.#deps, root, collect, options)
    return blocks
  }

  /** Builds the manifests with which other machines stage these blocks. Undefined if a block cannot be read. */
  async list(
    given: readonly (CID | Block)[],
    inlineMax: { bytes: number; blocks: number },
    options: Abortable,
  ): Promise<Listed | undefined> {
    const { readable, sealing, random } = this.#deps

    const blocks = given.map((block) => (block instanceof Block ? block : { cid: block, bytes: undefined }))
    const unsealed = blocks.map(({ cid, bytes }) => entryOf(cid, bytes?.byteLength ?? readable.sizeOf(cid) ?? 0))
    const entries = (await sealing?.seal(unsealed, options)) ?? unsealed
    // `seal` leaves out the blocks that it cannot read.
    if (entries.length < unsealed.length) return undefined

    // Random bytes make the manifests unique. Otherwise two commits of the same content would share a manifest, and
    // releasing the first would release the second too.
    const basis = random.bytes(8)
    const manifests = Array.from(chunksOf(entries, groupLimits.blocksMax), (live) =>
      buildManifest({ ...noContents, live }, basis, this.isSealed),
    )
    const nodes = manifests.flatMap(({ blocks }) => blocks)

    // For a small commit, return the bytes too, so that they can be sent along with the manifests.
    const sizeBytes = bytesOf(entries)
    const isSmall = sizeBytes <= inlineMax.bytes && entries.length <= inlineMax.blocks
    const read = async ({ cid }: { cid: CID }, at: number): Promise<Listed['blocks'][number]> => {
      const givenBytes = sealing ? undefined : blocks[at]!.bytes
      return { cid, bytes: givenBytes ?? (await readable.unverified(cid)) }
    }
    const inlineBlocks = isSmall ? [...(await Promise.all(entries.map(read))), ...nodes] : []

    const last = this.isSealed ? entries.at(-1)!.cid : blocks.at(-1)!.cid
    return { manifests: manifests.map(({ root }) => root), blocks: inlineBlocks, last, sizeBytes, nodes }
  }

  /** The state of a staged commit, which is the last block in its last manifest. Undefined if that cannot be read. */
  async stateIn(manifest: CID, options: Abortable): Promise<CID | undefined> {
    const { groups } = this.#deps
    const { absent } = await this.probe([manifest], options)
    if (absent.length > 0) return undefined

    const contents = await groups.contents({ cid: manifest.toString(), holders: groups.here() }, options)
    if (!contents || contents === 'lost') return undefined

    const last = contents.live.at(-1)?.cid
    if (!last || this.isSealed) return last

    // Manifests list every block with the raw codec, so restore the codec that a state has.
    return CID.createV1(codecs.dagCbor, last.multihash)
  }

  /** The last states that holders have received completely. */
  async heldStates(options: Abortable): Promise<CID[]> {
    const { groups } = this.#deps
    await this.load(options)

    const states: CID[] = []
    const indexGroups = [...this.records].filter(([, { group }]) => group.kind === 'index')
    for (const [key, pin] of indexGroups) {
      const { revisions } = await groups.heldRevisions(key, pin, options)
      for (const { subject } of revisions) {
        if (!subject) continue

        const { absent } = await groups.probe([subject], options)
        if (absent.length > 0) continue

        const state = await this.stateOf(subject, [], options).catch(
          loggedUnlessAborted(this.#deps.log, 'read a folder state from its holders', options.signal),
        )
        if (state) states.push(state)
      }
    }

    return states
  }

  /** Calls `seal` for its side effect: it maps sealed CIDs to the stored plaintext, which saves a second copy. */
  async recognize(blocks: readonly Block[], options: Abortable): Promise<void> {
    await this.#deps.sealing?.seal(
      blocks.map(({ cid, bytes }) => entryOf(cid, bytes.byteLength)),
      options,
    )
  }

  holders(): Set<PeerId> {
    return new Set(this.records.values().flatMap(({ holders }) => holders))
  }

  /**
   * Finds out what at least `count` machines have proven of the covered state. In the result, `hasMap` says whether
   * that includes the file list, and `replaces` whether a staged manifest is redundant. Undefined while groups change.
   */
  async provenBy(
    count: number,
    { top }: OpaqueState,
    { voters, ...options }: ProvenOptions,
  ): Promise<Proven | undefined> {
    if (!this.isCurrent) return undefined

    // Ask the coordinators about the groups whose records list too few provers. A group is *weak* if it still has too
    // few.
    const wanted = { count, voters }
    const nonEmptyGroups = this.#nonEmptyGroups()
    const unproven = nonEmptyGroups.filter(([, pin]) => !hasEnoughProvers(pin, pin.proven ?? [], wanted))
    const states = await this.#deps.groups.states(new Map(unproven), options)
    const weakGroups = states.filter((state) => !hasEnoughProvers(state.pin, holdersOf(state), wanted))

    const proversByGroup = new Map(nonEmptyGroups.map(([key, { proven = [] }]) => [key, proven]))
    for (const state of states) proversByGroup.set(state.key, holdersOf(state))

    const { covered } = this
    if (!covered) return undefined

    // Remember the provers for `#withRecentCopies`, if the folder is still in the given state.
    const isNewest = top?.names.equals(this.#folder.state.state.top?.names)
    if (top && isNewest && !this.mayHaveShrunk) this.#recent.note(top.names, [...proversByGroup.values()])

    // Index groups contain the blocks that have links, and therefore the file list.
    const weakIndexGroups = weakGroups.filter(({ pin }) => pin?.group.kind !== 'data')
    const hasMap = weakIndexGroups.length === 0
    const nothingIsRedundant = { hasMap, replaces: async () => false }

    // Keep all staged manifests while an index group is weak, unless no online machine has that group at all.
    const isIndexSettled = weakIndexGroups.every((state) => state.report && isDown(state))
    if (!isIndexSettled) return nothingIsRedundant

    // Also keep them while the root is in no group, which means that the index groups are being rebuilt.
    if (this.groupOf(covered) === undefined) return nothingIsRedundant

    const proofs: Proofs = {
      ungroupedBlocks: new Set(this.ungrouped().map(keyOfBlock)),
      unconfirmedGroups: lazy(() => this.#unconfirmedGroups({ proversByGroup, weakGroups, count }, options)),
    }
    return { hasMap, replaces: (manifest) => this.#hasProvenAllOf(manifest, proofs, options) }
  }

  /** The keys of the weak groups, and of those whose proofs fail now: a record may list machines that are offline. */
  async #unconfirmedGroups(
    found: { proversByGroup: Map<string, readonly PeerId[]>; weakGroups: GroupState[]; count: number },
    options: Abortable,
  ): Promise<Set<string>> {
    const { proversByGroup, weakGroups, count } = found
    const cases = Array.from(proversByGroup, ([key, provers]) => ({ key, provers, needed: count }))
    const confirmed = await this.#deps.groups.justified(cases, options)

    const unconfirmed = new Set(proversByGroup.keys())
    for (const { key } of confirmed) unconfirmed.delete(key)
    for (const { key } of weakGroups) unconfirmed.add(key)
    return unconfirmed
  }

  /** True if no block of a staged manifest is ungrouped or in an unconfirmed group. */
  async #hasProvenAllOf(
    manifest: CID,
    { ungroupedBlocks, unconfirmedGroups }: Proofs,
    options: Abortable,
  ): Promise<boolean> {
    const { groups, sealing } = this.#deps
    const unconfirmedKeys = await unconfirmedGroups()
    if (unconfirmedKeys.size === 0 && ungroupedBlocks.size === 0) return true

    const contents = await groups.contents({ cid: manifest.toString(), holders: groups.here() }, options)
    if (!contents || contents === 'lost') return false

    const plainOf = (entry: Entry): CID | undefined => (sealing ? sealing.plainOf(entry) : entry.cid)
    const blocks = contents.live.map(plainOf).filter((cid) => cid !== undefined)
    const isProven = (cid: CID): boolean =>
      !unconfirmedKeys.has(this.groupOf(cid) ?? '') && !ungroupedBlocks.has(keyOfBlock(cid))
    return blocks.every(isProven)
  }
}

/** A group needs `count` provers. With `voters`, one of them must be a voter, unless it has all its wanted copies. */
function hasEnoughProvers(
  pin: GroupPin | undefined,
  provers: readonly PeerId[],
  { count, voters }: { count: number; voters: ProvenOptions['voters'] },
): boolean {
  if (provers.length < count) return false
  if (!voters || !pin) return true

  return provers.some((peer) => voters.has(peer)) || provers.length >= copiesOf(pin)
}
