// What the expiry of versions (expiry.ts) needs of an open folder.
// Both the regular expiry and that of misdated versions (misdated-versions.ts) use it. This file has no logic.

import type { Head } from '../registry/records.ts'
import type { SharedState } from '../state/state.ts'
import type { Retention } from './retention.ts'

export interface ExpiringFolder {
  readonly state: SharedState
  readonly options: { name: string; id: string }
  readonly others: readonly Head[]
  readonly ids: readonly string[]
  readonly retention: Pick<Retention, 'enforcedMs' | 'keepMs'>
  refresh(signal: AbortSignal): Promise<boolean>
}
