// Serves `prepare` and `accept`, the requests of the compare-and-set of potluck 0.1.0 (compare-and-set.ts). This file
// decides whether that protocol may still be used; acceptor.ts keeps its promises.

import type { Answer, Request } from '../messages.ts'
import { type Readiness, requireComplete } from '../readiness.ts'
import { type LayoutStore, layoutChanged, requireNoPolicy } from '../strict/layout-store.ts'
import type { Acceptor } from './acceptor.ts'

export interface LegacyServeDeps {
  acceptor: Acceptor
  layouts: LayoutStore
  readiness: Readiness
}

export function serveLegacy(
  { acceptor, layouts, readiness }: LegacyServeDeps,
  request: Request & { type: 'prepare' | 'accept' },
): Promise<Answer> {
  requireOlderMembers(layouts, request.key)
  if (request.type === 'accept') return acceptor.accept(request.key, request.ballot, request.write)

  requireComplete(readiness)
  return acceptor.prepare(request.key, request.ballot)
}

/**
 * Throws unless this protocol may be used for the key. Its ballots bypass the registers (../strict/registers.ts), so it
 * is refused for a key with a strict policy, and for all keys once a layout exists and every member supports layouts.
 */
function requireOlderMembers(layouts: LayoutStore, key: string): void {
  requireNoPolicy(layouts, key)
  if (layouts.current && layouts.older().length === 0) throw layoutChanged()
}
