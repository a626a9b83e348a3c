// Checks ungrouped pins in a settled cluster, in addition to ../pool/ending.ts. Compares their records with the users'
// requests, and with the roots and blocks on the disks. A `Pinned` (called `dag` here) is the workload's own log of some
// content and its requests. A `Pin` is the cluster's record of that content.

import type { PinInfo } from '../../../api/pins.ts'
import { copiesOf, isWanted, offloadersOf, type Pin } from '../../../content/pins/pin.ts'
import { keyOfBlock } from '../../../core/block.ts'
import type { Judged } from '../judged.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { World } from '../peer/world.ts'
import type { Pinned, PoolWorkload } from '../pool/workload.ts'
import { pinsKnownTo } from './watch.ts'

/** Maps the names of the pool workload's checks to the names that `sim pins` reports. */
export const pinCheckers: Record<string, string> = {
  'claimed copies exist': 'a copy that is told of is there',
  'what was safe survives fewer faults than it had copies': 'nothing pinned is lost',
  'removed content leaves all stores': 'unpinned frees its room',
}

const hasAllBlocks = ({ disk }: Peer, { blocks }: Pinned): boolean => blocks.every(({ cid }) => disk.blocks.holds(cid))
const namesOf = (peers: readonly Peer[]): string => peers.map(({ name }) => name).join(' ') || 'nobody'

export async function checkPins(world: World, { pinned }: PoolWorkload, judged: Judged): Promise<void> {
  const members = world.ledger.members()
  const records = new Map(members.flatMap((peer) => [...pinsKnownTo(peer)]))
  const livePins = new Map<Pinned, Pin>()
  for (const dag of pinned) {
    const pin = records.get(`${dag.root}`)
    if (pin && isWanted(pin)) livePins.set(dag, pin)
    checkRequests(world, dag, livePins.get(dag), judged)
  }

  const lostDags = [...livePins.keys()].filter(({ blocks }) =>
    blocks.some(({ cid }) => !world.ledger.holdersOf(cid).length),
  )
  for (const dag of pinned) {
    if (lostDags.includes(dag)) continue
    const pin = livePins.get(dag)
    checkKeepers(members, dag, pin, judged)
    if (!pin) continue

    checkPlacement(members, dag, pin, { judged, isRoomKnown: lostDags.length === 0 })
    await checkStatus(members, dag, pin, judged)
  }

  // Skip the last check if a pin is lost, since its remaining blocks also take space.
  if (lostDags.length > 0) return
  for (const peer of members) {
    if (!programOf(peer).isLeaving) checkUsedBytes(peer, livePins, judged)
  }
}

/** Checks that only the holders and requesters of a live pin, and leaving members, keep its root. */
function checkKeepers(members: readonly Peer[], dag: Pinned, pin: Pin | undefined, judged: Judged): void {
  const keepers = members.filter(({ disk }) => disk.blocks.isPinned(dag.root))
  for (const peer of keepers) {
    const mayKeep = pin?.holders.includes(peer.peer) || dag.requests.some((request) => request.peer === peer)
    const isJustified = pin !== undefined && (mayKeep || programOf(peer).isLeaving)
    judged.check('nobody else keeps it', isJustified, `${peer.name} still pins ${dag.name} unnecessarily`)
  }
}

function checkUsedBytes(peer: Peer, livePins: ReadonlyMap<Pinned, Pin>, judged: Judged): void {
  const sizes = new Map<string, number>()
  for (const [dag, pin] of livePins) {
    if (!pin.holders.includes(peer.peer)) continue
    for (const { cid, bytes } of dag.blocks) sizes.set(keyOfBlock(cid), bytes.byteLength)
  }

  const heldBytes = sizes.values().reduce((sum, bytes) => sum + bytes, 0)
  const reported = usedBytesOf(peer)
  const sentence = `${peer.name} reports ${reported} bytes used, but holds ${heldBytes}`
  judged.check('room is counted right', reported === heldBytes, sentence)
}

function usedBytesOf(peer: Peer): number {
  const { heldBytes, reservedBytes } = programOf(peer).components.pins.summary()
  return heldBytes + reservedBytes
}

/**
 * Checks that an acknowledged pin request lasts until it is removed, and that a removal ends all earlier requests if
 * every member knew them (`isInformed`).
 */
function checkRequests({ faults }: World, dag: Pinned, pin: Pin | undefined, judged: Judged): void {
  const { name, requests, removals } = dag
  const wanted = pin ? copiesOf(pin) : 0

  const copies = Math.max(0, ...requestsInForce(dag, faults).map((request) => request.copies))
  if (copies > 0) {
    const sentence = `${name} has a request for ${copies} copies, but its record asks for ${wanted}`
    judged.check('a pin stays', wanted >= copies, sentence)
  }

  const lastRemovalMs = removals.findLast(({ isDone, isInformed }) => isDone && isInformed)?.startMs ?? 0
  const haveAllEnded = requests.every(({ expires, endMs }) => expires || endMs < lastRemovalMs)
  if (haveAllEnded) {
    const sentence = `${name} was unpinned or has expired, but its record asks for ${wanted} copies`
    judged.check('unpinned stays unpinned', wanted === 0, sentence)
  }
}

/** The acknowledged requests for a DAG that nothing can have ended. */
function requestsInForce({ requests, removals }: Pinned, faults: World['faults']): Pinned['requests'] {
  return requests.filter((request) => {
    if (!request.isDone || request.expires) return false

    // One durable copy of the record suffices for an acknowledgement, and it may have been on a disk that was lost.
    if (faults.wiped.has(request.peer.name)) return false

    const followsAllRemovals = removals.every((removal) => removal.endMs < request.startMs)
    const isReplaced = requests.some((other) => other.peer === request.peer && other.endMs > request.endMs)
    return followsAllRemovals && !isReplaced
  })
}

/**
 * Checks a pin's holders and their zones. `isRoomKnown` is false while members try to fetch a lost pin, which takes up
 * space. No member is then expected to have room for another copy.
 */
function checkPlacement(
  members: readonly Peer[],
  dag: Pinned,
  pin: Pin,
  { judged, isRoomKnown }: { judged: Judged; isRoomKnown: boolean },
): void {
  const staying = members.filter((peer) => !programOf(peer).isLeaving)
  const holders = staying.filter(({ peer: id }) => pin.holders.includes(id))
  const others = staying.filter(({ peer: id }) => !pin.holders.includes(id))
  const canTakeCopy = (peer: Peer): boolean =>
    !offloadersOf(pin).has(peer.peer) && peer.capacity - usedBytesOf(peer) >= dag.sizeBytes
  const candidates = isRoomKnown ? others.filter(canTakeCopy) : []

  const fault = placementFaultOf(dag, pin, { members, holders, candidates })
  const sentence = `${dag.name} is on ${namesOf(holders)}, and ${fault}`
  judged.check('every pin has its copies where it should', !fault, sentence)
}

/** The first thing that is wrong with a pin's placement. `candidates` are the members that could take another copy. */
function placementFaultOf(
  dag: Pinned,
  pin: Pin,
  { members, holders, candidates }: Record<'members' | 'holders' | 'candidates', readonly Peer[]>,
): string | undefined {
  const keepsAll = (peer: Peer): boolean => hasAllBlocks(peer, dag) && peer.disk.blocks.isPinned(dag.root)
  if (!holders.every(keepsAll)) return 'is incomplete or unpinned on a holder'
  if (holders.length > copiesOf(pin)) return 'has too many copies'

  // The remaining faults can be repaired only with the help of a candidate.
  if (candidates.length === 0) return undefined
  if (holders.length < copiesOf(pin)) return 'has too few copies'

  const holderCountInZoneOf = ({ machine }: Peer): number =>
    holders.filter((holder) => holder.machine.zone === machine.zone).length
  const mostHoldersInOneZone = Math.max(0, ...holders.map(holderCountInZoneOf))
  // Moving a copy out of the fullest zone helps if the candidate's zone has at least two fewer: 2 + 0 becomes 1 + 1.
  const wouldSpreadCopies = (candidate: Peer): boolean => mostHoldersInOneZone - holderCountInZoneOf(candidate) >= 2
  if (candidates.some(wouldSpreadCopies)) return 'could be in more zones'

  const isMember = (id: string): boolean => members.some((member) => member.peer === id)
  if (!pin.holders.every(isMember)) return 'has a recorded holder that is not a member'
  return undefined
}

/** Checks that a pin's status names exactly the holders that have all its blocks. */
async function checkStatus(members: readonly Peer[], dag: Pinned, pin: Pin, judged: Judged): Promise<void> {
  const info = await programOf(members[0]!).components.pins.status(dag.root)
  const reportedHolders = members.filter(({ peer: id }) =>
    info?.places.some((place) => place.peerId === id && place.state === 'held'),
  )
  const actualHolders = members.filter((peer) => pin.holders.includes(peer.peer) && hasAllBlocks(peer, dag))

  const isConsistent =
    info !== undefined && info.held === reportedHolders.length && hasFittingState(info, copiesOf(pin))
  const what = `${dag.name} is shown as ${info?.state} with ${info?.held} copies on ${namesOf(reportedHolders)}, but is on ${namesOf(actualHolders)}`
  judged.check('a status is true', isConsistent && namesOf(reportedHolders) === namesOf(actualHolders), what)
}

/** A pin is shown as held exactly if it has its copies, and a waiting pin has a reason. */
function hasFittingState({ held, state, why }: PinInfo, copies: number): boolean {
  const hasCopies = held >= copies
  if (hasCopies !== (state === 'held')) return false
  return state !== 'waiting' || Boolean(why)
}
