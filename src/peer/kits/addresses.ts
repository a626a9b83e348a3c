// Chooses the holders' addresses that a recovery kit's key contains. The key must fit into a QR code, so storage
// machines and machines in other zones come first: they are likeliest to survive the loss of this zone. Within each
// of the two tiers, every machine gets its best address before any gets a second. Pure.
import type { Member } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { addressBytesMax } from '../../folders/private/kit-key.ts'
import { isAddress, isLocalAddress, isLoopbackAddress, parseAddress } from '../../network/p2p/addresses.ts'
import { packAddress } from '../../network/p2p/packed-address.ts'

export type Candidate = Pick<Member, 'peer' | 'zone' | 'presence' | 'addresses'> & { isStorage: boolean }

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

export function chooseAddresses(
  candidates: readonly Candidate[],
  self: Pick<Member, 'peer' | 'zone'>,
): { peerId: PeerId; address: string }[] {
  const rankOf = ({ peer, zone, presence, isStorage }: Candidate): number =>
    (peer === self.peer ? 8 : 0) + (isStorage ? 0 : 4) + (zone === self.zone ? 2 : 0) + (presence === 'always' ? 0 : 1)
  const lists = candidates
    .toSorted((a, b) => rankOf(a) - rankOf(b))
    .map((one) => ({ ...one, best: bestOf(one.addresses) }))
  const tiers = Map.groupBy(lists, ({ isStorage, zone }) => isStorage || zone !== self.zone)
  const ranked = [tiers.get(true) ?? [], tiers.get(false) ?? []].flatMap((tier) =>
    Array.from({ length: addressesPerHolderMax }, (_, round) =>
      tier.flatMap(({ peer, best }) => (best[round] ? [{ peerId: peer, address: best[round] }] : [])),
    ).flat(),
  )
  let leftBytes = roomBytes
  const chosen = ranked.filter(({ address }) => {
    const { byteLength } = packAddress(address)
    const fits = byteLength <= addressBytesMax && byteLength < leftBytes
    if (fits) leftBytes -= 1 + byteLength
    return fits
  })
  return lists.flatMap(({ peer }) => chosen.slice(0, addressesMax).filter(({ peerId }) => peerId === peer))
}

/**
 * Orders a machine's addresses: first one of each `Reach`, then the rest. Loopback is used only if there is no other.
 */
function bestOf(addresses: readonly string[]): string[] {
  const byReach = reaches.map((reach) => [...new Set(addresses)].filter((address) => reachOf(address) === reach))
  const useful = byReach.slice(0, -1).some(({ length }) => length > 0) ? byReach.slice(0, -1) : byReach
  return [...useful.flatMap((some) => some.slice(0, 1)), ...useful.flatMap((some) => some.slice(1))]
}
