// Chooses the addresses that a recovery kit's key contains. A *kit* is a printed page that restores private folders
// from their *holders*, the machines that store them. The key must fit into a QR code, so storage machines and
// machines in other zones come first: they are likeliest to survive the loss of this zone. Within each of the two
// tiers, every machine gets its best address before any gets a second. Pure.
import type { Member } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { addressBytesMax } from '../../folders/private/kit-key.ts'
import { isAddress, isLocalAddress, isLoopbackAddress, parseAddress } from '../../network/p2p/addresses.ts'
import { packAddress } from '../../network/p2p/packed-address.ts'

export type Candidate = Pick<Member, 'peer' | 'zone' | 'presence' | 'addresses'> & { isStorage: boolean }

interface HolderAddress {
  peerId: PeerId
  address: string
}

/** The space for all addresses. With this many bytes the QR code is 77 characters wide. */
const roomBytes = 320
const addressesPerHolderMax = 4
const addressesMax = 12

/** From where an address can be reached. `indirect` is for one without a host and port, such as a rendezvous. */
type Reach = 'indirect' | 'anywhere' | 'ip6' | 'network' | 'machine'
const reaches: readonly Reach[] = ['indirect', 'anywhere', 'ip6', 'network', 'machine']

/** Classifies an address. Undefined for a relayed one: using a relay needs the cluster's key, which a kit lacks. */
function reachOf(text: string): Reach | undefined {
  if (text.includes('/p2p-circuit')) return undefined
  if (!/^\/(ip[46]|dns\w*)\//.test(text) || !isAddress(text)) return 'indirect'

  const address = parseAddress(text)
  if (isLocalAddress(address)) return isLoopbackAddress(address) ? 'machine' : 'network'

  return text.startsWith('/ip6/') ? 'ip6' : 'anywhere'
}

/**
 * Whether an address is likely to be reachable from another network. IPv6 does not count: home routers block incoming
 * connections.
 */
export function worksFromAfar(address: string): boolean {
  return ['indirect', 'anywhere'].includes(reachOf(address) ?? '')
}

/** Lower is better. Each weight outweighs all the later ones together. */
function rankOf({ peer, zone, presence, isStorage }: Candidate, self: Pick<Member, 'peer' | 'zone'>): number {
  let rank = 0
  if (peer === self.peer) rank += 8
  if (!isStorage) rank += 4
  if (zone === self.zone) rank += 2
  if (presence !== 'always') rank += 1
  return rank
}

export function chooseAddresses(
  candidates: readonly Candidate[],
  self: Pick<Member, 'peer' | 'zone'>,
): HolderAddress[] {
  const machines = candidates
    .toSorted((a, b) => rankOf(a, self) - rankOf(b, self))
    .map((candidate) => ({ ...candidate, best: bestOf(candidate.addresses) }))

  const isLikelySurvivor = ({ isStorage, zone }: Candidate): boolean => isStorage || zone !== self.zone
  const firstTier = machines.filter(isLikelySurvivor)
  const secondTier = machines.filter((machine) => !isLikelySurvivor(machine))
  const chosen = takeWhatFits([...inRounds(firstTier), ...inRounds(secondTier)]).slice(0, addressesMax)

  // Group the chosen addresses by machine.
  return machines.flatMap(({ peer }) => chosen.filter(({ peerId }) => peerId === peer))
}

/** Every machine's best address, then every machine's second, and so on. */
function inRounds(machines: readonly { peer: PeerId; best: string[] }[]): HolderAddress[] {
  const ordered: HolderAddress[] = []
  for (let round = 0; round < addressesPerHolderMax; round++) {
    for (const { peer, best } of machines) {
      const address = best[round]
      if (address) ordered.push({ peerId: peer, address })
    }
  }
  return ordered
}

/** Takes each address that still fits into the key. Each needs one more byte for its length. */
function takeWhatFits(ranked: readonly HolderAddress[]): HolderAddress[] {
  const taken: HolderAddress[] = []
  let leftBytes = roomBytes

  for (const candidate of ranked) {
    const { byteLength } = packAddress(candidate.address)
    if (byteLength > addressBytesMax || byteLength >= leftBytes) continue

    taken.push(candidate)
    leftBytes -= 1 + byteLength
  }
  return taken
}

/**
 * Orders a machine's addresses: first one of each `Reach`, then the rest. Loopback is used only if there is no other.
 */
function bestOf(addresses: readonly string[]): string[] {
  const distinct = [...new Set(addresses)]
  const byReach = reaches.map((reach) => distinct.filter((address) => reachOf(address) === reach))
  const withoutLoopback = byReach.slice(0, -1)
  const useful = withoutLoopback.some((group) => group.length > 0) ? withoutLoopback : byReach

  const firsts = useful.flatMap((group) => group.slice(0, 1))
  const rest = useful.flatMap((group) => group.slice(1))
  return [...firsts, ...rest]
}
