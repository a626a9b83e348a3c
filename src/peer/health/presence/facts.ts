// Gathers the facts for the advice on `presence`: whether the operating system reports a battery, and the uptime that
// this peer has recorded. It works without a running peer.

import type { Store } from '../../../content/store/open.ts'
import { type Uptime, uptimeIn, uptimeTable } from '../../node/uptime.ts'
import { hasBattery } from './battery.ts'

export interface PresenceFacts {
  hasBattery: boolean
  uptime?: Uptime | undefined
}

export async function presenceFacts(store: Pick<Store, 'table'>): Promise<PresenceFacts> {
  return { hasBattery: await hasBattery(), uptime: uptimeIn(store.table(uptimeTable)) }
}
