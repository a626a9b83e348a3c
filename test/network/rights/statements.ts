// Unsigned statements for tests of the ledger's pure functions, which do not check signatures.
import assert from 'node:assert/strict'
import { apply, emptyState, type State } from '../../../src/network/rights/state.ts'
import { folderIdOf, type Statement } from '../../../src/network/rights/statement.ts'

let count = 0

/** Each statement is signed later than the one before. */
export function statement(author: string, content: object, id?: string): Statement {
  count++
  return { id: id ?? `statement ${count}`, author, content, parents: [], atMs: count } as never
}

export const diary = folderIdOf({ id: 'diary' })

export const found = (admins: string[], former: string[] = []) =>
  statement(admins[0], { kind: 'found', admins, former })
export const role = (author, peer, standing) => statement(author, { kind: 'role', peer, standing })
export const access = (author, peer, level) => statement(author, { kind: 'access', folder: diary, peer, level })

/** The admins anna and ben, the members mia and max, the storage machine store, and mia's private folder `diary`. */
export const shared = [
  found(['anna', 'ben']),
  role('anna', 'mia', 'member'),
  role('anna', 'max', 'member'),
  role('anna', 'store', 'storage'),
  statement('mia', { kind: 'share' }, 'diary'),
]

/** The state after a chain of statements, all of which must apply. */
export function after(statements: Statement[]): State {
  let state = emptyState
  for (const [depth, change] of statements.entries()) {
    const next = apply(state, change, depth)
    if (typeof next === 'string') assert.fail(`statement ${depth} is refused: ${next}`)
    state = next
  }
  return state
}
