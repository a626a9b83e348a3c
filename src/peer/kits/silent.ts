// The addresses at which no holder answered for a kit, as people read them.
// Both the errors of a drill or restore and the command's own output name them.
import type { KitHolder } from '../../api/kits.ts'
import { isRendezvous } from '../../core/rendezvous.ts'

export function silentAddresses(holders: readonly KitHolder[]): string[] {
  const silent = holders.filter(({ why }) => why !== undefined)
  return [...new Set(silent.map(({ address }) => (isRendezvous(address) ? 'a rendezvous address' : address)))]
}
