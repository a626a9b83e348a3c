// Measures the cost of planning, audits and metadata for very many full groups. It uses the real coordinators, auditor,
// manifests and block index. All groups share one manifest, and a short block stands in for each block of 1 MiB.
// A group is a list of blocks that is replicated as a unit, and its manifest is that list. Its coordinator chooses its
// holders, and audits their copies.
import type { CID } from 'multiformats/cid'
import type { Clock } from '../../../base/clock.ts'
import { silentLog } from '../../../base/log.ts'
import { dayMs } from '../../../base/quantities.ts'
import { type Random, seededRandom } from '../../../base/random.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { type AuditDeps, AuditScheduler } from '../../../content/pins/audit-scheduler.ts'
import { groupLimits } from '../../../content/pins/groups/limits.ts'
import { type Built, buildManifest, entryOf, noContents } from '../../../content/pins/groups/manifest.ts'
import type { Answer, Request } from '../../../content/pins/messages.ts'
import { decodePinOf, encodePin, type GroupPin, prefixOfSet } from '../../../content/pins/pin.ts'
import { proofOf } from '../../../content/pins/proof.ts'
import { Block, codecs, keyOfBlock } from '../../../core/block.ts'
import { BlockIndex } from '../../../core/block-index.ts'
import type { Member } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Fetcher, FetchSession } from '../../../core/ports.ts'
import { startWallMs } from '../clock.ts'
import { newMember } from './balance.ts'
import { heldAnswer } from './coordinator-ports.ts'
import { copies, GroupWorld } from './group-world.ts'

export interface GroupsOptions {
  groups: number
  members: number
  seed: number
  signal: AbortSignal
  gauge: { cpuMs: () => number; memoryBytes: () => number }
}

/** `audit`, `recordBytes` and `manifestBytes` are per member. */
export interface GroupsCost {
  groups: number
  members: number
  contentBytes: number
  /** Total CPU time of all coordinators to place every group. */
  planCpuSeconds: number
  /** Total CPU time of all coordinators to replace the copies of one lost member. */
  replanCpuSeconds: number
  /** The ratio of the fullest member's load to the mean. */
  fullest: number
  /**
   * The repair after the loss of a member that held `lostCopies` copies. `newCopies` replacements are spread over
   * `targets` members, and the busiest of them gets `mostCopies`. `sources` members hold the surviving copies.
   */
  repair: { lostCopies: number; newCopies: number; targets: number; sources: number; mostCopies: number }
  /**
   * Bytes per member and day: samples that it fetches to audit holders, blocks that it reads when it is audited, and
   * its requests and their answers as a coordinator.
   */
  audit: { sampledBytes: number; readBytes: number; messageBytes: number }
  recordBytes: number
  manifestBytes: number
  /** The metadata of a machine that has all the content open as one folder. */
  folder: { manifestBytes: number; indexBytes: number }
}

const blockBytes = 1024 * 1024
const blocksInGroup = groupLimits.bytesMax / blockBytes
const setId = 'pin.0123456789abcdef'
/** The members are filled to this share of their capacity. */
const fillShare = 0.75
/**
 * The index is measured with at most this many blocks. For more blocks, the result is multiplied by a power of two,
 * since the index grows by doubling.
 */
const indexedMost = 1_000_000

export async function simulateGroups({ groups, members, seed, signal, gauge }: GroupsOptions): Promise<GroupsCost> {
  const random = seededRandom(seed)
  const contentBytes = groups * groupLimits.bytesMax
  const allMembers = newMembers(members, contentBytes, random)

  const leaf = Block.of(codecs.raw, random.bytes(32))
  const manifest = buildManifest({ ...noContents, live: Array(blocksInGroup).fill(entryOf(leaf.cid, blockBytes)) })
  const clock = new SteppedClock()
  const world = new GroupWorld(allMembers, { clock, answer: (request) => answerTo(request, { manifest, leaf, clock }) })
  const value = encodePin(groupOf(manifest.root, { groups, contentBytes, by: allMembers[0]!.peer }))

  const cpuSecondsToSettle = async (change: () => void): Promise<number> => {
    const startMs = gauge.cpuMs()
    change()
    await world.settle(signal)
    return (gauge.cpuMs() - startMs) / 1_000
  }

  const planCpuSeconds = await cpuSecondsToSettle(() => {
    for (let at = 0; at < groups; at++) world.write(prefixOfSet(setId) + at, value)
  })
  const before = holdersIn(world)
  const recordBytes = world.records.entries().reduce((sum, [key, bytes]) => sum + key.length + bytes.byteLength, 0)

  const lost = allMembers.at(-1)!.peer
  clock.elapsedMs += 60_000
  const replanCpuSeconds = await cpuSecondsToSettle(() => world.forget(lost))

  const manifestBytes = manifest.blocks.reduce((sum, { bytes }) => sum + bytes.byteLength, 0)
  const meanCopies = (groups * copies) / members
  return {
    groups,
    members,
    contentBytes,
    planCpuSeconds,
    replanCpuSeconds,
    fullest: highestFrequencyOf([...before.values()].flat()) / meanCopies,
    repair: repairOf(before, holdersIn(world), lost),
    audit: await auditsOfDay(world, { manifest, leaf, clock, random, signal }),
    recordBytes: (recordBytes * copies) / members,
    manifestBytes: (manifestBytes * groups * copies) / members,
    folder: {
      manifestBytes: manifestBytes * groups,
      indexBytes: indexBytesOf(groups * blocksInGroup, random, gauge),
    },
  }
}

/** Members of equal capacity, which the copies of the content fill to `fillShare`. */
function newMembers(count: number, contentBytes: number, random: Random): Member[] {
  const capacity = Math.ceil((contentBytes * copies) / count / fillShare)
  return Array.from({ length: count }, (_, at): Member => {
    return { ...newMember(random, at), capacity, incarnation: 1, state: 'joined', addresses: [], liveness: 'alive' }
  })
}

/** A clock that advances only through `elapsedMs`, and whose timers never fire. */
class SteppedClock implements Clock {
  elapsedMs = 0
  nowMs = (): number => startWallMs + this.elapsedMs
  monotonicMs = (): number => this.elapsedMs
  timer = (): (() => void) => () => {}
}

interface Content {
  manifest: Built
  leaf: Block
  clock: SteppedClock
}

function groupOf(
  root: CID,
  { groups, contentBytes, by }: { groups: number; contentBytes: number; by: PeerId },
): GroupPin {
  const placement = {
    stamp: 0,
    series: setId,
    setBytes: contentBytes,
    crowded: [],
    first: [],
    preferred: [],
    excluded: [],
    copies: 0,
  }
  const counts = { revision: 1, rewrites: 0, blocks: blocksInGroup, missing: 0, retired: 0 }
  const set = { id: setId, groups, stamp: 0 }
  return {
    cid: root.toString(),
    sizeBytes: groupLimits.bytesMax,
    pinRequests: [{ id: '0123456789abcdef', by, copies, expiresMs: undefined, offload: false }],
    ended: [],
    holders: [],
    group: { kind: 'data', ...counts, subject: root.toString(), set, placement },
  }
}

function answerTo(request: Request, { manifest, leaf, clock }: Content): Answer {
  const head = { nowMs: Math.round(clock.nowMs()), usedBytes: 0 }
  if (request.kind === 'audit') {
    const hashes = request.blocks.map(() => proofOf(request.nonce, leaf.bytes))
    return { ...head, kind: 'hashes', hashes }
  }
  return heldAnswer(request, clock, groupLimits.bytesMax, manifest.root.toString())
}

function holdersIn({ records }: GroupWorld): Map<string, readonly PeerId[]> {
  return new Map(Array.from(records, ([key, value]) => [key, decodePinOf(key, value).holders]))
}

/** How often the most frequent peer occurs. */
function highestFrequencyOf(peers: readonly PeerId[]): number {
  const byPeer = Map.groupBy(peers, (peer) => peer)
  return Math.max(0, ...byPeer.values().map(({ length }) => length))
}

function repairOf(
  before: ReturnType<typeof holdersIn>,
  after: ReturnType<typeof holdersIn>,
  lost: PeerId,
): GroupsCost['repair'] {
  const newHolders = [...after].flatMap(([key, holders]) => holders.filter((peer) => !before.get(key)!.includes(peer)))
  const damagedHolderLists = [...before.values()].filter((holders) => holders.includes(lost))
  return {
    lostCopies: damagedHolderLists.length,
    newCopies: newHolders.length,
    targets: new Set(newHolders).size,
    sources: new Set(damagedHolderLists.flat().filter((peer) => peer !== lost)).size,
    mostCopies: highestFrequencyOf(newHolders),
  }
}

/**
 * Measures one day of audit traffic. It runs the coordinator and the auditor of a single member: the one that
 * coordinates the median number of groups.
 */
async function auditsOfDay(
  world: GroupWorld,
  { manifest, leaf, clock, random, signal }: Content & { random: Random; signal: AbortSignal },
): Promise<GroupsCost['audit']> {
  const ports = medianCoordinatorOf(world)
  const { coordinator, membership } = ports
  const session = new CountingSession(manifest, leaf)

  // Partial stubs suffice: an audit only fetches single blocks, and checks whether a group is held locally.
  const fetcher: Fetcher = { session: () => session as unknown as FetchSession }
  const get = (key: string) => ({ isHeld: coordinator.get(key)?.pin.holders.includes(membership.self) })
  const holdings = { get, ownPin: () => undefined } as unknown as AuditDeps['holdings']
  const auditor = new AuditScheduler({ ...ports, fetcher, holdings, linksOf, clock, random, log: silentLog })

  const bytesBefore = world.messageBytes
  const endMs = clock.elapsedMs + dayMs
  while (clock.elapsedMs < endMs) {
    const result = await auditor.step(signal)
    await coordinator.step(signal)
    clock.elapsedMs += result.next === 'later' ? Math.max(1, result.delayMs) : 1
  }

  return {
    sampledBytes: session.fetchedBytes,
    readBytes: session.sampleCount * copies * blockBytes,
    messageBytes: world.messageBytes - bytesBefore,
  }
}

function medianCoordinatorOf(world: GroupWorld) {
  const loads = Array.from(world.coordinators.values(), (ports) => ({
    ports,
    groupCount: [...ports.coordinator.coordinated()].length,
  }))
  loads.sort((a, b) => a.groupCount - b.groupCount)
  return loads[Math.floor(loads.length / 2)]!.ports
}

/** Serves the manifest and the leaf, and counts what is fetched. The leaf counts as a sample of full size. */
class CountingSession {
  sampleCount = 0
  fetchedBytes = 0
  readonly #leaf: Block
  readonly #blocks: Map<string, Block>

  constructor(manifest: Built, leaf: Block) {
    this.#leaf = leaf
    this.#blocks = new Map([leaf, ...manifest.blocks].map((block) => [keyOfBlock(block.cid), block]))
  }

  async get(cid: CID): Promise<Block> {
    const block = this.#blocks.get(keyOfBlock(cid))!
    if (block === this.#leaf) {
      this.sampleCount++
      this.fetchedBytes += blockBytes
    } else {
      this.fetchedBytes += block.bytes.byteLength
    }
    return block
  }

  async [Symbol.asyncDispose](): Promise<void> {}
}

/** Estimates the index's memory from a sample. Halving the number of blocks preserves the hash table's load factor. */
function indexBytesOf(blocks: number, random: Random, gauge: GroupsOptions['gauge']): number {
  const scale = 2 ** Math.max(0, Math.ceil(Math.log2(blocks / indexedMost)))

  // Measure twice, since buffers are freed only after the garbage collection that finds them unreachable.
  const keptBytes = (): number => Math.min(gauge.memoryBytes(), gauge.memoryBytes())
  const before = keptBytes()

  const index = new BlockIndex(random)
  for (let at = 0; at < blocks / scale; at++) index.set(Block.of(codecs.raw, Buffer.from(String(at))).cid)
  return (Math.max(0, keptBytes() - before) * blocks) / index.size
}
