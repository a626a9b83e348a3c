// Checks ungrouped pins in a settled cluster, in addition to ../pool/ending.ts. Compares their records with the users'
// requests, and with the roots and blocks on the disks.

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
  const live = new Map<Pinned, Pin>()
  for (const dag of pinned) {
    const pin = records.get(`${dag.root}`)
    if (pin && isWanted(pin)) live.set(dag, pin)
    checkRequests(world, dag, live.get(dag), judged)
  }
  const lost = [...live.keys()].filter(({ blocks }) => blocks.some(({ cid }) => !world.ledger.holdersOf(cid).length))
  for (const dag of pinned.filter((one) => !lost.includes(one))) {
    const pin = live.get(dag)
    for (const peer of members.filter(({ disk }) => disk.blocks.isPinned(dag.root))) {
      const mayKeep = pin?.holders.includes(peer.peer) || dag.requests.some((request) => request.peer === peer)
      judged.check(
        'nobody else keeps it',
        !!pin && (mayKeep || programOf(peer).isLeaving),
        `${peer.name} still pins ${dag.name} unnecessarily`,
      )
    }
    if (pin) await checkPlacement(members, dag, pin, { judged, mayCount: lost.length === 0 })
  }
  for (const peer of members) {
    // Skip this check if a pin is lost, since its remaining blocks also take space.
    if (lost.length > 0 || programOf(peer).isLeaving) continue
    const blocks = [...live].flatMap(([dag, pin]) => (pin.holders.includes(peer.peer) ? dag.blocks : []))
    const sizes = new Map(blocks.map(({ cid, bytes }) => [keyOfBlock(cid), bytes.byteLength]))
    const heldBytes = sizes.values().reduce((sum, bytes) => sum + bytes, 0)
    const said = usedBytesOf(peer)
    judged.check(
      'room is counted right',
      said === heldBytes,
      `${peer.name} reports ${said} bytes used, but holds ${heldBytes}`,
    )
  }
}

function usedBytesOf(peer: Peer): number {
  const { heldBytes, reservedBytes } = programOf(peer).components.pins.summary()
  return heldBytes + reservedBytes
}

/**
 * Checks that an acknowledged pin request lasts until it is removed, and that a removal ends all earlier requests if
 * every member knew them (`isInformed`).
 */
function checkRequests(
  { faults }: World,
  { name, requests, removals }: Pinned,
  pin: Pin | undefined,
  judged: Judged,
): void {
  const wanted = pin ? copiesOf(pin) : 0
  // Find the requests that must still be in force. Leave out requests from machines that lost their disk: one durable
  // copy of the record suffices for an acknowledgement, and it may have been on that disk.
  const standing = requests.filter(
    ({ peer, isDone, expires, startMs }) =>
      isDone && !expires && !faults.wiped.has(peer.name) && removals.every(({ endMs }) => endMs < startMs),
  )
  // A machine's later request replaces its earlier one.
  const latest = standing.filter((one) => !requests.some(({ peer, endMs }) => peer === one.peer && endMs > one.endMs))
  const copies = Math.max(0, ...latest.map((request) => request.copies))
  if (copies > 0)
    judged.check(
      'a pin stays',
      wanted >= copies,
      `${name} has a request for ${copies} copies, but its record asks for ${wanted}`,
    )
  const lastMs = removals.findLast(({ isDone, isInformed }) => isDone && isInformed)?.startMs ?? 0
  if (requests.every(({ expires, endMs }) => expires || endMs < lastMs))
    judged.check(
      'unpinned stays unpinned',
      wanted === 0,
      `${name} was unpinned or has expired, but its record asks for ${wanted} copies`,
    )
}

/**
 * Checks a pin's holders, their zones and its status. `mayCount`: the free space is known, since no member is trying to
 * fetch a lost pin.
 */
async function checkPlacement(
  members: readonly Peer[],
  dag: Pinned,
  pin: Pin,
  { judged, mayCount }: { judged: Judged; mayCount: boolean },
): Promise<void> {
  const staying = members.filter((peer) => !programOf(peer).isLeaving)
  const { holders = [], others = [] } = Object.groupBy(staying, ({ peer }) =>
    pin.holders.includes(peer) ? 'holders' : 'others',
  )
  const able = others.filter(
    (peer) => mayCount && !offloadersOf(pin).has(peer.peer) && peer.capacity - usedBytesOf(peer) >= dag.sizeBytes,
  )
  const inZoneOf = ({ machine }: Peer): number =>
    holders.filter((holder) => holder.machine.zone === machine.zone).length
  const crowded = Math.max(0, ...holders.map(inZoneOf))
  const faults = {
    'is incomplete or unpinned on a holder': holders.some(
      (peer) => !hasAllBlocks(peer, dag) || !peer.disk.blocks.isPinned(dag.root),
    ),
    'has too many copies': holders.length > copiesOf(pin),
    'has too few copies': able.length > 0 && holders.length < copiesOf(pin),
    'could be in more zones': able.some((peer) => inZoneOf(peer) + 1 < crowded),
    'has a recorded holder that is not a member':
      able.length > 0 && pin.holders.some((one) => !members.some(({ peer }) => peer === one)),
  }
  const [fault] = Object.entries(faults).find(([, isFound]) => isFound) ?? []
  judged.check(
    'every pin has its copies where it should',
    !fault,
    `${dag.name} is on ${namesOf(holders)}, and ${fault}`,
  )

  const info = await programOf(members[0]!).components.pins.status(dag.root)
  const shown = members.filter(({ peer }) =>
    info?.places.some((place) => place.peerId === peer && place.state === 'held'),
  )
  const real = members.filter((peer) => pin.holders.includes(peer.peer) && hasAllBlocks(peer, dag))
  const isConsistent =
    info?.held === shown.length &&
    info.held >= copiesOf(pin) === (info.state === 'held') &&
    (info.state !== 'waiting' || !!info.why)
  const what = `${dag.name} is shown as ${info?.state} with ${info?.held} copies on ${namesOf(shown)}, but is on ${namesOf(real)}`
  judged.check('a status is true', isConsistent && namesOf(shown) === namesOf(real), what)
}
