// Formats the addresses in a recovery kit at which no holder answered. These addresses appear in the errors and the
// output of `kit check` and `kit restore`.
import type { KitHolder } from '../../api/kits.ts'
import { isRendezvous } from '../../core/rendezvous.ts'

export function silentAddresses(holders: readonly KitHolder[]): string[] {
  const silent = holders.filter(({ why }) => why !== undefined)
  return [...new Set(silent.map(({ address }) => (isRendezvous(address) ? 'a rendezvous address' : address)))]
}
