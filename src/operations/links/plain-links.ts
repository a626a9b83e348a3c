// The links of this machine that show plain content, without their secrets.
// An admin reads them before it makes a folder private.
import type { Clock } from '../../base/clock.ts'
import type { PlainLink } from '../../node/link-lists.ts'
import type { Store } from '../../store/open.ts'
import { KeptLinks } from './kept.ts'

export function plainLinks({ store, clock }: { store: Store; clock: Clock }): PlainLink[] {
  return new KeptLinks(store.table('links'))
    .all()
    .filter(({ expiresMs = Number.POSITIVE_INFINITY }) => expiresMs > clock.nowMs())
    .flatMap(({ ref, shown }) => (shown && store.readable.has(shown) ? [{ ref, shown }] : []))
}
