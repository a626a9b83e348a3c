// Access to the cluster's groups from any member: their records, their coordinators' reports, their manifests, and
// which members have a block. Pins (pin-sets.ts) and folders (live-set.ts) are built on this.
// A *group* is a bounded list of blocks that is replicated as a unit, and a *set* is the groups of one folder or large
// pin. A group's *manifest* lists its blocks, and a *revision* is one of its successive values.

import { CID } from 'multiformats/cid'
import { equals } from 'uint8arrays/equals'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { logged, loggedUnlessAborted } from '../../../base/failures.ts'
import { chunksOf, eachOf } from '../../../base/parallel.ts'
import type { Block } from '../../../core/block.ts'
import { isSealed } from '../../../core/block.ts'
import { acceptPartial, type Concluded, Inconclusive, pagesBelow } from '../../../core/inconclusive.ts'
import type { RingMember } from '../../../core/member.ts'
import type { PeerId, PeerInfo } from '../../../core/peer.ts'
import type { BlockReader, Lease } from '../../../core/ports.ts'
import { pausesDeletion } from '../../../core/release.ts'
import type { Context } from '../context.ts'
import type { Coordinator } from '../coordinator/coordinator.ts'
import { askCoordinators } from '../coordinator/reports.ts'
import { PinsError } from '../errors.ts'
import type { Probed } from '../folder-set.ts'
import type { HeldRevision } from '../messages.ts'
import { decodePinOf, encodePin, type GroupPin, isGroup, mergePins, type Pin, pinOf, prefixOfSet } from '../pin.ts'
import type { PinRecord, PinsSettings, Sealing } from '../ports.ts'
import { isJustified, type Justification } from '../safety/deletion.ts'
import type { GroupState } from '../verdict.ts'
import { groupLimits, groupTimes } from './limits.ts'
import { type Contents, readManifest } from './manifest.ts'
import { groupBytesOf, initialPlaces } from './placement.ts'
import { compareRevisions, type Placement } from './record.ts'

export type GroupsContext = Context & { groups: Groups }

/** The blocks that a manifest lists. `basis` identifies the state of the folder for which blocks were last appended. */
type ManifestContents = Contents & { basis: Uint8Array }
type HeldContents = ManifestContents & HeldRevision

interface GroupsDeps extends Context {
  coordinator: Coordinator
  /** Makes this peer compare its copies of these groups with their records now. */
  release: (keys: string[]) => void
  sealing?: Sealing
}

export class Groups {
  readonly #deps: GroupsDeps
  readonly #fixedBytes: number | undefined

  constructor(deps: GroupsDeps, { groupBytes }: Pick<PinsSettings, 'groupBytes'> = {}) {
    this.#deps = deps
    this.#fixedBytes = groupBytes
  }

  /**
   * An instance whose `probe` takes the plaintext CIDs of a private folder, and asks for the CIDs of their sealed
   * forms.
   */
  sealed(sealing: Sealing): Groups {
    return new Groups({ ...this.#deps, sealing }, { groupBytes: this.#fixedBytes })
  }

  get isSealed(): boolean {
    return this.#deps.sealing !== undefined
  }

  /** The size up to which a group is filled. */
  get bytesMax(): number {
    return this.#fixedBytes ?? groupBytesOf(this.#deps.membership.view())
  }

  /** All groups of a set, ended ones included. */
  async list(
    set: string,
    { signal, unreached }: Abortable & { unreached?: Set<PeerId> } = {},
  ): Promise<Concluded<Map<string, GroupPin>>> {
    const found = new Map<string, GroupPin>()
    let listingError: Error | undefined
    for await (const read of pagesBelow(this.#deps.records, prefixOfSet(set), { signal })) {
      if (read instanceof Inconclusive) listingError = read.error

      const page = acceptPartial(read)
      for (const record of page.entries) {
        const pin = pinOf(record)
        if (isGroup(pin)) found.set(record.key, pin)
      }
      for (const peer of page.unreached) unreached?.add(peer)
    }

    return listingError ? new Inconclusive(found, listingError) : found
  }

  watch(set: string, listener: (key: string, pin: GroupPin) => void): () => void {
    return this.#deps.records.watch(prefixOfSet(set), (record) => {
      const pin = pinOf(record)
      if (isGroup(pin)) listener(record.key, pin)
    })
  }

  /**
   * Reads a record before a write. Without a quorum it returns an empty record, so the write becomes a sibling that is
   * merged later.
   */
  read(key: string, options: Abortable): Promise<PinRecord> {
    return this.#deps.records.get(key, options).then(acceptPartial, (error: unknown) => {
      if (codeOf(error) !== 'QUORUM_UNAVAILABLE') throw error
      return { key, siblings: [], context: 'none' }
    })
  }

  /** Reads, changes and writes a record. Nothing is written if nothing changes. Returns the record as it is now. */
  async update(
    key: string,
    change: (pin: Pin | undefined) => Pin | undefined,
    { signal }: Abortable = {},
  ): Promise<Pin | undefined> {
    const { records } = this.#deps
    const record = await this.read(key, { signal })
    const before = pinOf(record)

    const after = change(before)
    if (!after) return before
    if (before && equals(encodePin(before), encodePin(after))) return before

    await records.put(key, encodePin(after), { context: record.context, signal })
    if (after.pinRequests.length === 0) this.#deps.release([key])
    return after
  }

  /** Merges `ours` into a group's record, keeping the recorded holders, then applies `change` and writes the result. */
  async publish(
    key: string,
    ours: GroupPin,
    { change = (pin) => pin, ...options }: Abortable & { change?: (pin: GroupPin) => GroupPin } = {},
  ): Promise<GroupPin> {
    const merge = (stored: Pin | undefined): Pin => {
      if (!stored) return change(ours)

      const merged = { ...mergePins(stored, ours), holders: stored.holders }
      return change(merged as GroupPin)
    }

    return (await this.update(key, merge, options)) as GroupPin
  }

  /** Applies `change` to each of these groups that has a record. */
  async updateAll(keys: Iterable<string>, change: (pin: GroupPin) => Pin, options: Abortable = {}): Promise<void> {
    await eachOf(keys, groupLimits.writesAtOnce, (key) =>
      this.update(key, (pin) => (isGroup(pin) ? change(pin) : undefined), options),
    )
  }

  /** Asks the groups' coordinators for reports. A report on an earlier revision than the known one is ignored. */
  async states(known: ReadonlyMap<string, GroupPin | undefined>, options: Abortable = {}): Promise<GroupState[]> {
    const reports = await askCoordinators(this.#deps, known.keys(), options)
    return Array.from(known, ([key, ours]): GroupState => {
      const report = reports.get(key)
      const theirs = report && (decodePinOf(key, report.pin) as GroupPin)

      if (!theirs) return { key, pin: ours, report: undefined }
      if (ours && compareRevisions(ours, theirs) > 0) return { key, pin: ours, report: undefined, isBehind: true }
      return { key, pin: theirs, report }
    })
  }

  /**
   * Each case is a planned deletion that needs some number of proven copies. Returns the cases that have them now. A
   * copy counts only if its member answers and reports no damage; each member is asked once.
   */
  async withConfirmedCopies<T extends Justification>(cases: readonly T[], { signal }: Abortable = {}): Promise<T[]> {
    const { presence, membership, clock } = this.#deps
    if (pausesDeletion(membership)) return []

    // Only the cases that would be justified if every online member answered are worth asking about.
    const onlineProvers = new Set(cases.flatMap(({ provers }) => provers).filter((peer) => presence.seesPeer(peer)))
    const possibleCases = cases.filter((planned) => isJustified(planned, onlineProvers))

    const answering = new Set<PeerId>()
    const askOne = async (peer: PeerId): Promise<void> => {
      const ask = (signal: AbortSignal) => this.#askForStorageStatus(peer, signal)
      const asking = withDeadline(clock, groupTimes.probeMs, `asking ${peer} before a deletion`, ask, { signal })
      const answer = await asking.catch(logged(this.#deps.log, 'confirm a copy before a deletion', signal))
      if (answer?.isDamaged === false) answering.add(peer)
    }

    const toAsk = onlineProvers.intersection(new Set(possibleCases.flatMap(({ provers }) => provers)))
    await Promise.all([...toAsk].map(askOne))
    signal?.throwIfAborted()

    return possibleCases.filter((planned) => isJustified(planned, answering))
  }

  /** Asks a member how much space it has used and free, and whether it has found damage. */
  #askForStorageStatus(peer: PeerId, signal: AbortSignal) {
    // `used` is the kind of the request, and `noted` the kind of answer that is expected.
    return this.#deps.peers.ask(peer, { kind: 'used' }, 'noted', { signal })
  }

  /** True if `cases` is not empty and `withConfirmedCopies` accepts all of them. */
  async areJustified(cases: readonly Justification[], options: Abortable = {}): Promise<boolean> {
    // Ask nobody if some case would fail even with an answer from each of its provers.
    const hasEnoughProvers = (planned: Justification): boolean => isJustified(planned, new Set(planned.provers))
    if (cases.length === 0 || !cases.every(hasEnoughProvers)) return false

    const justified = await this.withConfirmedCopies(cases, options)
    return justified.length === cases.length
  }

  /** Asks this peer, then the members in `first`, then all other online members, until each block is found. */
  async probe(blocks: readonly CID[], options: Abortable & { first?: readonly PeerId[] } = {}): Promise<Probed> {
    const { sealing } = this.#deps
    if (!sealing || blocks.every(isSealed)) return await this.#probe(blocks, options)

    const remote = blocks.filter((cid) => !sealing.store.readable.has(cid))
    const plain = remote.filter((cid) => !isSealed(cid))
    const sealedForms = await sealing.namesOf(plain, options)

    // Members know a block only by its sealed CIDs, of which it can have several. It is absent only if all of them are.
    const sealedFormsByPlain = new Map(plain.map((cid, at) => [cid, sealedForms[at]!]))
    const sealedFormsOf = (cid: CID): CID[] => sealedFormsByPlain.get(cid) ?? [cid]
    const sought = remote.map((cid) => ({ cid, forms: sealedFormsOf(cid) }))

    const probed = await this.#probe(
      sought.flatMap(({ forms }) => forms),
      options,
    )
    const absentForms = new Set(probed.absent)
    const absent = sought.filter(({ forms }) => forms.every((form) => absentForms.has(form)))
    return { ...probed, absent: absent.map(({ cid }) => cid) }
  }

  async #probe(
    blocks: readonly CID[],
    { first = [], signal }: Abortable & { first?: readonly PeerId[] } = {},
  ): Promise<Probed> {
    const { membership, presence, readable } = this.#deps

    let absent = blocks.filter((cid) => !readable.has(cid))
    const silent = new Set<PeerId>()
    const members = new Set([...first, ...membership.members().map(({ peer }) => peer)])

    for (const peer of members) {
      if (peer === membership.self || !presence.seesPeer(peer)) continue

      const stillAbsent: CID[] = []
      for (const batch of chunksOf(absent, groupLimits.blocksProbed)) {
        const answer = await this.#askForBlocks(peer, batch, signal)
        signal?.throwIfAborted()

        if (!answer) silent.add(peer)

        // The answer has one byte for each block, which is 1 if the member has it.
        stillAbsent.push(...batch.filter((_, at) => answer?.present[at] !== 1))
      }
      absent = stillAbsent
    }

    return { absent, isComplete: silent.size === 0 || absent.length === 0, silent: [...silent] }
  }

  /** Asks a member which of these blocks it has. Undefined if it does not answer in time. */
  #askForBlocks(peer: PeerId, blocks: CID[], signal: AbortSignal | undefined) {
    const { peers, clock, log } = this.#deps
    const ask = (signal: AbortSignal) => peers.ask(peer, { kind: 'has', blocks }, 'has', { signal })

    const asking = withDeadline(clock, groupTimes.probeMs, `asking ${peer} for blocks`, ask, { signal })
    return asking.catch(logged(log, 'ask a member for blocks', signal))
  }

  /**
   * Runs work that reads a group's manifest, from the store or from others. Undefined if no member that answers has the
   * manifest's root. The reader throws NOT_KEPT for any other node that no online member has.
   */
  async withManifest<T>(
    pin: GroupPin,
    work: (reader: BlockReader, root: CID) => Promise<T>,
    { lease, signal }: Abortable & { lease?: Lease } = {},
  ): Promise<T | undefined> {
    const root = CID.parse(pin.cid)
    const first = [...pin.pinRequests.map(({ by }) => by), ...pin.holders]

    // Probe first: fetching a block that no member has would search for half a minute.
    const { absent } = await this.probe([root], { first, signal })
    if (absent.length > 0) return undefined

    await using session = this.#deps.fetcher.session(root, lease, {
      hints: this.reachable(first),
      patienceMs: groupTimes.probeMs,
      signal,
    })
    return await work(this.manifestReader(session, { first, signal }), root)
  }

  /**
   * Wraps a fetch session for reading manifests. A writer that is lost while others fetch its manifest leaves a root
   * without the nodes below it. The session would search for those until its patience ends, so the members are asked
   * about each node that is late. Throws NOT_KEPT if they all lack it.
   */
  manifestReader(session: BlockReader, options: Abortable & { first?: readonly PeerId[] }): BlockReader {
    const requireKept = async (cid: CID): Promise<void> => {
      const { absent, isComplete } = await this.#probe([cid], options)
      if (absent.length > 0 && isComplete) throw notKept(cid)
    }

    const get: BlockReader['get'] = (cid, readOptions) => {
      const { promise, resolve, reject } = Promise.withResolvers<Block>()
      const cancel = this.#deps.clock.timer(groupTimes.lateNodeMs, () => void requireKept(cid).catch(reject))
      session.get(cid, readOptions).then(resolve, reject)
      return promise.finally(cancel)
    }
    return { get }
  }

  /** True if every online member has answered, and together they lack some node of a group's manifest. */
  async isManifestLost(pin: GroupPin, options: Abortable = {}): Promise<boolean> {
    return (await this.contents(pin, options)) === 'lost'
  }

  /**
   * Reads a group's manifest without waiting for unavailable nodes. Returns `lost` if all online members have answered
   * that they lack a node, and undefined after any other failure.
   */
  async contents(
    pin: Pick<GroupPin, 'cid' | 'holders'>,
    options: Abortable = {},
  ): Promise<ManifestContents | 'lost' | undefined> {
    const root = CID.parse(pin.cid)
    await using session = this.#deps.fetcher.session(root, undefined, {
      ...options,
      hints: this.reachable(pin.holders),
    })

    // Errors of `readManifest` are only logged, so `get` notes here if every online member lacks a node.
    let isLost = false
    const get = async (cid: CID): Promise<Block> => {
      const { absent, isComplete } = await this.probe([cid], { ...options, first: pin.holders })
      if (absent.length === 0) return await session.get(cid, options)

      if (isComplete) isLost = true
      throw notKept(cid)
    }

    const contents = await readManifest({ get }, root, options).catch(
      loggedUnlessAborted(this.#deps.log, 'read a manifest', options.signal),
    )
    if (contents) return contents

    return isLost ? 'lost' : undefined
  }

  /** The distinct revisions of a group that its holders have completed. `isComplete`: all online holders answered. */
  async heldRevisions(
    key: string,
    { holders }: GroupPin,
    { signal }: Abortable = {},
  ): Promise<{ revisions: HeldRevision[]; isComplete: boolean }> {
    const { presence, peers, clock, self } = this.#deps

    const askOne = (peer: PeerId): Promise<{ revision: HeldRevision | undefined } | undefined> => {
      const ask = (signal: AbortSignal) => peers.ask(peer, { kind: 'revision', key }, 'revision', { signal })
      return withDeadline(clock, groupTimes.probeMs, `asking ${peer} for its revision`, ask, { signal }).catch(
        loggedUnlessAborted(this.#deps.log, 'ask a holder for its revision', signal),
      )
    }

    const online = [...new Set([self, ...holders])].filter((peer) => presence.seesPeer(peer))
    const answers = await Promise.all(online.map(askOne))

    const revisions = answers.flatMap((answer) => answer?.revision ?? [])
    const distinct = new Map(revisions.map((revision) => [`${revision.manifest}`, revision]))
    return { revisions: [...distinct.values()], isComplete: !answers.includes(undefined) }
  }

  /** Like `heldRevisions`, with the manifests' contents. For a group whose newest manifest is unavailable. */
  async heldContents(
    key: string,
    pin: GroupPin,
    options: Abortable = {},
  ): Promise<{ held: HeldContents[]; isComplete: boolean }> {
    const { revisions, isComplete } = await this.heldRevisions(key, pin, options)
    const read = await Promise.all(
      revisions.map(({ manifest }) => this.contents({ ...pin, cid: `${manifest}` }, options)),
    )

    const held: HeldContents[] = []
    for (const [at, contents] of read.entries()) {
      if (contents !== undefined && contents !== 'lost') held.push({ ...contents, ...revisions[at]! })
    }

    // A lost manifest is a definite answer, but one that could not be read is not.
    const hasFailedRead = read.includes(undefined)
    return { held, isComplete: isComplete && !hasFailedRead }
  }

  /** Asks the members for their free space, and chooses where new content goes. `except`: members to leave out. */
  async places(
    { except, ...content }: Parameters<typeof initialPlaces>[1] & { except: readonly PeerId[] },
    { signal }: Abortable = {},
  ): Promise<Pick<Placement, 'first' | 'crowded'>> {
    const { membership, presence, clock } = this.#deps

    const withRoom = async (member: RingMember) => {
      const { peer } = member
      const ask = (signal: AbortSignal) => this.#askForStorageStatus(peer, signal)
      const asking = presence.seesPeer(peer)
        ? withDeadline(clock, groupTimes.roomMs, `asking ${peer} for its room`, ask, { signal })
        : undefined
      const answer = await asking?.catch(logged(this.#deps.log, 'ask a member for its free space', signal))
      return { ...member, freeBytes: answer?.freeBytes }
    }

    const candidates = membership.view().members.filter(({ peer, capacity }) => capacity > 0 && !except.includes(peer))
    const members = await Promise.all(candidates.map(withRoom))
    signal?.throwIfAborted()
    return initialPlaces(members, content)
  }

  /** The online members among `peers` (default: all members), other than this peer. */
  reachable(peers: Iterable<PeerId> = this.#deps.membership.members().map(({ peer }) => peer)): PeerInfo[] {
    const { membership, presence } = this.#deps

    const online: PeerInfo[] = []
    for (const peer of new Set(peers)) {
      const member = membership.member(peer)
      if (member && peer !== membership.self && presence.isHere(member))
        online.push({ peer, addresses: member.addresses })
    }
    return online
  }

  /** All online members, other than this peer. */
  here(): PeerId[] {
    return this.reachable().map(({ peer }) => peer)
  }

  /** True for a member that is away, and whose copies are not being replaced yet. */
  isAwaited(peer: PeerId): boolean {
    return this.isAway(peer) && !this.#deps.presence.isGone(peer)
  }

  isAway(peer: PeerId): boolean {
    return !this.#deps.presence.seesPeer(peer) && !this.#deps.presence.hasLeft(peer)
  }
}

function notKept(cid: CID): PinsError {
  return new PinsError('NOT_KEPT', `no member that answered has ${cid}`)
}
