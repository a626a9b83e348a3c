// Keeps the records of denied IPNS names out of a DHT of the open network: this peer neither sends them, nor stores them
// as a server. The announcers keep trying, so a name returns by itself when its rule is removed.
import type { Clock } from '../../../base/clock.ts'
import { ipnsPeerOf } from '../../../core/ipns-name.ts'
import type { Dht } from '../../../core/ports.ts'
import { denyTimes } from './limits.ts'
import { rootOfName } from './roots.ts'
import type { DenyRules } from './rules.ts'

/** The returned function stops following the changes of the rules. */
export function refuseDeniedNames(dht: Pick<Dht, 'refuseValues'>, rules: DenyRules, clock: Clock): () => void {
  const isDenied = (key: Uint8Array): boolean => {
    const name = rules.isEmpty ? undefined : ipnsPeerOf(key)
    const root = name && rootOfName(name)
    return root ? rules.deniesPath({ root, path: '' }) : false
  }

  let cancelTimer: (() => void) | undefined
  const apply = (): void => {
    cancelTimer = undefined
    dht.refuseValues?.(isDenied)
  }
  const stopListening = rules.changes.add(() => {
    cancelTimer ??= clock.timer(denyTimes.dropNamesMs, apply)
  })

  apply()
  return () => {
    stopListening()
    cancelTimer?.()
  }
}
