// The risk report: what would be lost if a machine or a zone were lost now. It goes through the cluster's pins, names,
// folders and rights, and reports as unknown whatever it cannot check. It changes nothing, apart from sharing the
// pending changes in this machine's folders and mounts.
//
// The `targets` are the machines that are assumed to be lost, and an exposure says whether an item survives that.
// Content is replicated in groups of blocks. The groups of one folder or large pin are called a set. Every pin and
// group also has a record, without which the cluster no longer maintains its copies; `untracked` rates that risk.
// The vault is the separate instance of records and pins for private folders.

import type { Obstacle, RiskFinding, RiskFolder, RiskReport } from '../../../api/risk.ts'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { handledElsewhere } from '../../../base/failures.ts'
import {
  groupPrefix,
  isFolderState,
  isOfPin,
  keysOfSet,
  type Pin,
  pinKey,
  pinPrefix,
  setOfKey,
} from '../../../content/pins/pin.ts'
import type { Store } from '../../../content/store/open.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { readersOf } from '../../../folders/private/access.ts'
import { definitionOf, folderPrefix } from '../../../folders/registry/definitions.ts'
import { recoverabilityOf } from '../../kits/recoverability.ts'
import type { Mounts } from '../../mounts/mounts.ts'
import { localRisks } from '../../mounts/reports.ts'
import type { Components } from '../../node/assemble.ts'
import { hasMetNobody, requireMember } from '../../node/membership.ts'
import type { Online } from '../../node/online.ts'
import { unpinnedData } from '../../node/unpinned.ts'
import { commitPending } from '../../operations/barrier.ts'
import { findingsOf } from '../findings/list.ts'
import { exclusionOf } from '../problems/evidence.ts'
import type { SafetyFacts } from '../safety.ts'
import { absentHeirs, conclude, exposureOfRecord, findingOf, RiskTally, repeats, untracked } from './decide.ts'
import { type Check, exposureOfState, recordsBelow, statesOf, survivorsOf, wantedPin } from './evidence.ts'
import { type Exposure, levels, worstOf } from './exposure.ts'
import { contentRisk, type FolderCheck, scanRisk } from './folder-risk.ts'
import { riskLimits } from './limits.ts'
import { withListed } from './listed.ts'
import type { Patience } from './patience.ts'
import { remoteRisk } from './remote.ts'
import { subjectOf } from './subject.ts'

type Circle = Pick<Components, 'records' | 'pins'>

/** The combined exposure of one folder's groups. */
interface GroupSet extends Exposure {
  exposedBytes: number
  /** For each group that has blocks, the surviving machines with a proven copy. */
  survivors: PeerId[][]
}

interface Section {
  checked: number
  findings: RiskFinding[]
}

interface KnownFolder {
  name: string
  ids: readonly string[]
  /** Set if the folder is open on this machine. */
  open?: OpenFolder
}

const emptySection: Section = { checked: 0, findings: [] }

export interface RiskQuestion {
  machine: string | undefined
  zone: string | undefined
  /** How many members store each record. */
  copies: number
  store: Pick<Store, 'hasLostCatalog' | 'unpinned'>
  mounts: Pick<Mounts, 'flush'>
  safety: (options: Abortable) => Promise<SafetyFacts>
  /**
   * True if another machine of the zone requested this report. That machine queries the zone's remaining machines
   * itself.
   */
  isOwnPart?: boolean
  /** If set, the report waits for copies that are on their way, and ignores pins that are added meanwhile. */
  patience?: Patience | undefined
  clock: Clock
  signal: AbortSignal
}

/** Throws NO_MEMBER, and REF_NOT_FOUND for an unknown machine. */
export async function riskReport(online: Online, question: RiskQuestion): Promise<RiskReport> {
  const { safety, store, isOwnPart = false, clock, signal } = question
  const components = requireMember(online.components)
  const { members, ledger } = components
  const { self } = members
  const { names } = online.machines

  const { peers, zone } = subjectOf(online, question)
  const at = new Date(clock.nowMs()).toISOString()
  const check = newCheck(components, { peers, zone }, question)
  const isSelfLost = check.targets.has(self)
  const isStorage = ledger.roleOf(self) === 'storage'

  const unshared = await sharePendingChanges(online, question, { isSelfLost })

  // Gather the facts concurrently with the checks, since both wait for members that do not answer.
  const facts = safety(check)
  facts.catch(handledElsewhere)
  const stored = await storedRisk(online, check, { components, isStorage, copies: question.copies })
  const statusFindings = statusFindingsOf(online, { ...(await facts), mounts: unshared.mounts }, store)

  // Add the risks that `status` lists and the checks have not found.
  const { folders, pins } = stored
  const fileFindings = [...folders.findings, ...unshared.findings, ...pins.findings, ...stored.names.findings]
  const contentFindings = withListed(fileFindings, statusFindings, { isSelfLost, targets: check.targets, isOwnPart })

  // Drop the findings about records that add nothing to those about content.
  const recordFindings = stored.records.findings.filter(
    (finding) => !repeats(finding, contentFindings, folders.sources),
  )

  // Only the other lost machines can check their own disks.
  const remote = isOwnPart ? [] : peers.filter((peer) => peer !== self && ledger.roleOf(peer) !== 'storage')

  const { verdict, findings } = conclude([
    ...contentFindings,
    ...recordFindings,
    ...stored.unchecked,
    ...(await remoteRisk(online, { remote, zone, signal })),
    ...(await blockstoreRisk(store, components, check)),
    ...adminRisk(components, check),
  ])
  addMachineNames(findings, names)

  return {
    peerId: peers[0]!,
    self: peers[0] === self,
    at,
    verdict,
    findings,
    ...shownSubject({ peers, zone }, names),
    folders: folders.sources,
    checked: { folders: folders.checked, pins: pins.checked, names: stored.names.checked },
    itemsMax: riskLimits.itemsMax,
    proofAgeMs: times.proofCountsMs,
  }
}

/** If this machine is among the lost ones, shares its pending changes. The findings are about what remains unshared. */
async function sharePendingChanges(
  online: Online,
  { mounts, clock, signal }: RiskQuestion,
  { isSelfLost }: { isSelfLost: boolean },
) {
  const folders = isSelfLost ? (online.folders?.all() ?? []) : []
  const scope = { folders, mounts: isSelfLost ? 'all' : 'none', scanMs: riskLimits.scanMs, signal } as const
  const remainder = await commitPending({ mounts: () => mounts, clock }, scope)

  const ofMounts = await localRisks(remainder.mounts)
  const ofDirectories = folders.flatMap((folder) => scanRisk(folder, remainder))
  return { mounts: remainder.mounts, findings: [...ofMounts, ...ofDirectories] }
}

/**
 * Checks the cluster's names, pins and folders. Each of these steps also adds the records that would be lost to
 * `records`. A storage machine has only the vault, so it skips all plain content.
 */
async function storedRisk(
  online: Online,
  check: FolderCheck,
  { components, isStorage, copies }: { components: Components; isStorage: boolean; copies: number },
) {
  const records = new RiskTally('records')
  const replaced = isStorage ? [] : ((await online.folders?.conversions.replaced(check)) ?? [])
  const names = isStorage ? emptySection : await nameAndFolderRecordRisk(components, records, check, replaced)
  const pins = isStorage ? emptySection : await pinRisk(components, records, check)
  const unchecked = uncheckedRecords(check, copies)

  const vault = components.vault()
  const plainSets = isStorage ? [] : await folderSets(components, check, { records, replaced })
  const privateSets = vault ? await folderSets(vault, check) : []
  const folders = await folderRisk(online, new Map([...plainSets, ...privateSets]), check)

  return { names, pins, folders, records, unchecked }
}

/** The findings that `status` would show. */
function statusFindingsOf(online: Online, facts: SafetyFacts, store: RiskQuestion['store']) {
  const findings = findingsOf({ ...facts, exclusion: exclusionOf(online) })

  // Always report a lost catalog: other members cannot know about content that only this machine's catalog listed.
  if (store.hasLostCatalog && !findings.some(({ cause }) => cause === 'catalog')) findings.push({ cause: 'catalog' })
  return findings
}

function shownSubject(
  { peers, zone }: { peers: readonly PeerId[]; zone: string | undefined },
  names: Online['machines']['names'],
) {
  if (zone === undefined) return { machine: names.get(peers[0]!) }
  return { zone, machines: peers.map((peer) => names.get(peer) ?? peer) }
}

function newCheck(
  components: Components,
  { peers, zone }: { peers: readonly PeerId[]; zone: string | undefined },
  { patience, clock, signal }: RiskQuestion,
): FolderCheck {
  const { members, ledger, pins } = components
  const targets = new Set(peers)
  const survivors = members.members().filter(({ peer, state }) => !targets.has(peer) && state !== 'left')
  const isCutOff = !hasMetNobody(components) && survivors.every(({ liveness }) => liveness === 'dead')

  // Ask the vault about a storage machine. `pins` covers only plain content, and would report that machine as having
  // left.
  const awayMs = (peer: PeerId): number => {
    const vault = ledger.roleOf(peer) === 'storage' ? components.vault() : undefined
    return (vault?.pins ?? pins).awayMs(peer)
  }

  return {
    targets,
    self: members.self,
    clock,
    signal,
    silent: new Set<PeerId>(),
    isZone: zone !== undefined,
    patience,
    offline: isCutOff ? survivors.map(({ peer }) => peer) : undefined,
    isMember: (peer) => (members.member(peer)?.state ?? 'left') !== 'left',
    awayMs,
    hasOutdatedMembers: pins.pool.upgrades.pending().length > 0,
  }
}

/** Each record is on `copies` members, so a listing can have missed one only if at least that many did not answer. */
function uncheckedRecords({ silent }: Check, copies: number): RiskFinding[] {
  if (silent.size === 0 || silent.size < copies) return []

  const obstacles = Array.from(silent, (peerId): Obstacle => ({ reason: 'offline', peerId }))
  return [findingOf('unchecked', 'unknown', { obstacles })]
}

function addMachineNames(findings: readonly RiskFinding[], names: Online['machines']['names']): void {
  for (const finding of findings) {
    finding.obstacles = finding.obstacles.map((obstacle) => ({
      ...obstacle,
      machine: obstacle.peerId && names.get(obstacle.peerId),
    }))
  }
}

/**
 * The risk to names. Also adds the definitions and heads of plain folders to `records`, but not the heads of folders
 * that were `replaced` by private ones. The definition of a removed folder counts only if a surviving member needs it
 * to find the private successor.
 */
async function nameAndFolderRecordRisk(
  components: Components,
  records: RiskTally,
  check: Check,
  replaced: readonly string[],
): Promise<Section> {
  const names = new RiskTally('names')
  let checked = 0
  for await (const { key, copies } of recordsBelow(components.records, 'name/', check)) {
    checked++
    names.add(exposureOfRecord(copies, check), key.slice('name/'.length))
  }

  // A survivor finds a folder that was made private only through the record of the plain one.
  const hasSurvivor = components.circles.readable.membership
    .members()
    .some(({ peer, state }) => state === 'joined' && !check.targets.has(peer))
  for await (const found of recordsBelow(components.records, folderPrefix, check)) {
    const { isEnded, converted = [] } = definitionOf(found) ?? {}
    const isNeeded = !isEnded || (hasSurvivor && converted.length > 0)
    if (isNeeded) records.add(untracked(exposureOfRecord(found.copies, check)), found.key.slice(folderPrefix.length))
  }

  for await (const { key, copies } of recordsBelow(components.records, 'folder-head/', check)) {
    const folderId = key.split('/')[1]!
    if (!replaced.includes(folderId)) records.add(untracked(exposureOfRecord(copies, check)), undefined)
  }

  return { checked, findings: names.findings }
}

async function pinRisk(components: Components, records: RiskTally, check: Check): Promise<Section> {
  // An add that begins during the listing may have its root here before it has a record.
  const ignoresNewPins = check.patience !== undefined
  const rootsBefore = new Set(ignoresNewPins ? Array.from(components.roots.list(), pinKey) : [])

  const recordKeys = new Set<string>()
  const wantedPins: { pin: Pin; keys: string[]; record: Exposure }[] = []
  for await (const found of recordsBelow(components.records, pinPrefix, check)) {
    recordKeys.add(found.key)
    const pin = wantedPin(found)
    // `folderRisk` checks the states of folders.
    if (!pin || isFolderState(pin)) continue

    const keys = pin.set ? keysOfSet(pin.set) : [found.key]
    wantedPins.push({ pin, keys, record: exposureOfRecord(found.copies, check) })
  }

  // `statesOf` takes pairs of a key and its group's record. Those records have not been read here.
  const keysToAsk = wantedPins.flatMap(({ keys }) => keys.map((key) => [key, undefined] as const))
  const reports = await statesOf(components.pins.pool.groups, keysToAsk, check)
  const states = new Map(reports.map((state) => [state.key, state]))

  const pins = new RiskTally('pins')
  for (const { pin, keys, record } of wantedPins) {
    const keepers = pin.pinRequests.filter(({ offload }) => !offload).map(({ by }) => by)
    const exposure = worstOf(keys.map((key) => exposureOfState(states.get(key)!, check, { keepers })))

    const label = pin.label?.name === undefined ? pin.cid : `${pin.label.name} (${pin.cid})`
    pins.add(exposure, label, pin.sizeBytes)
    if (exposure.level === levels.proven) records.add(untracked(record), label)
  }

  // A root that is pinned here without a record has no other copy.
  const ownRoots = check.targets.has(check.self) ? [...components.roots.list()] : []
  const unrecorded = ownRoots.filter((cid) => !recordKeys.has(pinKey(cid)))
  for (const cid of unrecorded) {
    const isNew = ignoresNewPins && !rootsBefore.has(pinKey(cid))
    if (!isNew) pins.add(exposureOfRecord([], check), cid.toString())
  }

  return { checked: wantedPins.length + unrecorded.length, findings: pins.findings }
}

async function blockstoreRisk(
  store: RiskQuestion['store'],
  { pins }: Components,
  check: Check,
): Promise<RiskFinding[]> {
  if (!check.targets.has(check.self)) return []

  const unpinned = await unpinnedData(store, pins, check)
  return unpinned ? [findingOf('blockstore', 'loss', { count: unpinned.blocks, bytes: unpinned.bytes })] : []
}

/** The exposure of each folder's groups, by folder ID. Adds the groups whose record would be lost to `records`. */
async function folderSets(
  circle: Circle,
  check: Check,
  { records, replaced = [] }: { records?: RiskTally; replaced?: readonly string[] } = {},
): Promise<Map<string, GroupSet>> {
  const folderGroups = new Map<string, Pin>()
  for await (const found of recordsBelow(circle.records, groupPrefix, check)) {
    if (replaced.includes(setOfKey(found.key))) continue
    const pin = wantedPin(found)
    if (!pin) continue

    records?.add(untracked(exposureOfRecord(found.copies, check)), pin.label?.name)
    if (!isOfPin(found.key)) folderGroups.set(found.key, pin)
  }

  const states = await statesOf(circle.pins.pool.groups, folderGroups, check)
  const sets = new Map<string, GroupSet>()
  for (const [id, groups] of Map.groupBy(states, ({ key }) => setOfKey(key))) sets.set(id, judgeSet(groups, check))

  return sets
}

function judgeSet(groups: Awaited<ReturnType<typeof statesOf>>, check: Check): GroupSet {
  const judged = groups.map((state) => ({ ...exposureOfState(state, check), bytes: state.pin?.sizeBytes ?? 0 }))
  const exposed = judged.filter(({ level }) => level !== levels.proven)
  const exposedBytes = exposed.reduce((sum, { bytes }) => sum + bytes, 0)

  const groupsWithBlocks = groups.filter(({ pin }) => pin?.group.blocks !== 0)
  const survivors = groupsWithBlocks.map((state) => survivorsOf(state, check))
  return { ...worstOf(judged), exposedBytes, survivors }
}

async function folderRisk(
  online: Online,
  sets: Map<string, GroupSet>,
  check: FolderCheck,
): Promise<Section & { sources: RiskFolder[] }> {
  const { components } = online
  const { ledger } = components
  const all = await foldersOf(online, check)
  const soleReads = ledger.soleReaderOf(...check.targets)
  const isPrivate = (id: string): boolean => ledger.state.folders.has(id)

  const readerRisk = (id: string): Promise<RiskFinding[]> => lastReaderRisk(online, { id, soleReads }, check)

  const findings: RiskFinding[] = []
  for (const folder of all) {
    const { name, ids } = folder
    const content = await checkContent(online, folder, sets, check)
    if (check.isZone && !ids.some(isPrivate)) addStorageObstacles(content, components, check)

    const ofReaders = (await Promise.all(ids.map(readerRisk))).flat()
    for (const finding of [...content, ...ofReaders]) findings.push({ ...finding, folder: name })
  }

  // Private folders that this machine cannot read are judged only by their encrypted groups.
  const readable = all.filter(({ open }) => open?.access !== 'none')
  const readableIds = new Set(readable.flatMap(({ ids }) => ids))
  const unreadableSets = [...sets].filter(([id]) => !readableIds.has(id) && isPrivate(id))
  const encrypted = new RiskTally('encrypted')
  for (const [id, set] of unreadableSets) {
    encrypted.add(set, undefined, set.exposedBytes)
    findings.push(...(await readerRisk(id)))
  }

  const sources = all.filter(({ open }) => open?.access !== 'none').map((folder) => sourcesOf(online, folder, sets))
  return { checked: all.length + unreadableSets.length, findings: [...findings, ...encrypted.findings], sources }
}

/**
 * The risk that no machine could read a private folder any more. `soleReads` lists the folders that only the lost
 * machines can read. For another folder, it matters whether the surviving readers (its heirs) are reachable.
 */
async function lastReaderRisk(
  online: Online,
  { id, soleReads }: { id: string; soleReads: readonly string[] },
  check: FolderCheck,
): Promise<RiskFinding[]> {
  if (soleReads.includes(id)) return [findingOf('soleReader', 'loss', await recoverabilityOf(online, id, check))]

  const readers = readersOf(online.components, id).map(({ peer }) => peer)
  const heirs = readers.filter((peer) => !check.targets.has(peer))
  if (heirs.length === readers.length) return []

  return absentHeirs('soleReader', heirs, isAbsent(online.components.members, check))
}

/** The risk to a folder's content. One that is not open here is read only if some of its groups are exposed. */
function checkContent(
  online: Online,
  { name, ids, open }: KnownFolder,
  sets: Map<string, GroupSet>,
  check: FolderCheck,
): Promise<RiskFinding[]> {
  const work = async (signal: AbortSignal): Promise<RiskFinding[]> => {
    if (open?.access === 'none') return []
    if (open) return await contentRisk(open, { ...check, signal })

    const privateId = ids.find((id) => online.components.ledger.state.folders.has(id))
    using view = await online.folders!.read(privateId ?? name, signal)
    return await contentRisk(view.folder, { ...check, signal })
  }

  const isExposed = ids.some((id) => (sets.get(id)?.level ?? levels.proven) !== levels.proven)
  const needsCheck = open !== undefined || isExposed
  const checking: Promise<RiskFinding[]> = needsCheck
    ? withDeadline(check.clock, riskLimits.folderMs, 'the check', work, check)
    : Promise.resolve([])

  return checking.catch((error: unknown) => {
    check.signal.throwIfAborted()
    return [findingOf('unchecked', 'unknown', { why: sentenceOf(error) })]
  })
}

function addStorageObstacles(findings: readonly RiskFinding[], components: Components, check: Check): void {
  for (const finding of findings) {
    if (finding.kind === 'files' || finding.kind === 'versions')
      finding.obstacles = [...finding.obstacles, ...onlyStorage(components, check)]
  }
}

/** The machines from which a folder could be restored. */
function sourcesOf(
  { components: { ledger }, machines }: Online,
  { name, ids }: KnownFolder,
  sets: Map<string, GroupSet>,
): RiskFolder {
  const groups = ids.flatMap((id) => sets.get(id)?.survivors ?? [])
  return {
    name,
    private: ids.some((id) => ledger.state.folders.has(id)),
    holders: Array.from(new Set(groups.flat()), (peer) => machines.names.get(peer) ?? peer).sort(),
    complete: groups.length > 0 && groups.every(({ length }) => length > 0),
  }
}

/** If only storage machines would survive, one obstacle for each: they keep no plain folders. */
function onlyStorage({ members, ledger }: Components, check: Check): Obstacle[] {
  const survivors = joinedSurvivors(members, check)
  if (survivors.some((peer) => ledger.roleOf(peer) !== 'storage')) return []

  return survivors.map((peerId) => ({ reason: 'plain', peerId }))
}

function joinedSurvivors(members: Components['members'], { targets }: Check): PeerId[] {
  const survivors = members.members().filter(({ peer, state }) => !targets.has(peer) && state === 'joined')
  return survivors.map(({ peer }) => peer)
}

/** The folders that are open here, and the others that this machine can read. */
async function foldersOf({ folders, components: { ledger } }: Online, { self, signal }: Check): Promise<KnownFolder[]> {
  const here = (folders?.all() ?? []).map((open) => ({ name: open.options.name, ids: open.ids, open }))
  if (!folders || ledger.roleOf(self) === 'storage') return here

  const openIds = new Set(here.flatMap(({ ids }) => ids))
  // The listings of pins and groups report the silent members.
  const clusterFolders = acceptPartial(await folders.known({ signal }))
  return [...here, ...clusterFolders.filter(({ ids }) => !ids.some((id) => openIds.has(id)))]
}

function adminRisk({ members, ledger }: Components, check: Check): RiskFinding[] {
  const isAdmin = (peer: PeerId): boolean => ledger.roleOf(peer) === 'admin'
  const survivors = joinedSurvivors(members, check)
  const admins = survivors.filter(isAdmin)

  const losesAdmin = [...check.targets].some(isAdmin)
  const areAllAdmins = admins.length === survivors.length
  if (!losesAdmin || areAllAdmins) return []

  if (admins.length === 0) return [findingOf('soleAdmin', 'access')]
  return absentHeirs('soleAdmin', admins, isAbsent(members, check))
}

/**
 * Returns a test for whether another member did not answer or is not alive. `silent` alone is not enough: a member that
 * stores no records is never queried, so it never appears there.
 */
function isAbsent(members: Components['members'], { silent, self }: Check): (peer: PeerId) => boolean {
  return (peer) => peer !== self && (silent.has(peer) || members.member(peer)?.liveness !== 'alive')
}
