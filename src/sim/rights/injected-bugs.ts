// Bugs for the checkers of rights to find, one at a time. Each alters the components of a peer before its folders are opened.
// Nothing in production does that.
import { plainCid } from '../../core/sealed.ts'
import type { Components } from '../../node/assemble.ts'
import type { State } from '../../rights/state.ts'
import { overriding } from '../pool/injected-bugs.ts'

export const rightsBugs = ['keeps-old-key', 'ignores-read-only', 'trusts-storage', 'asks-by-plain-cid'] as const
export type RightsBug = (typeof rightsBugs)[number]

export const tamperings: Record<RightsBug, (real: Components) => Components> = {
  // The first key encrypts everything, whoever has had it.
  'keeps-old-key': (real) => {
    real.keys.current = async (folder) => real.keys.held(folder)[0]!.key
    return real
  },
  // Folders take every reader for a writer.
  'ignores-read-only': (real) => ({
    ...real,
    ledger: overriding(real.ledger, {
      get state() {
        return withWriters(real.ledger.state)
      },
    }),
  }),
  // Storage machines are in the circle of readable records and pins.
  'trusts-storage': (real) => {
    const roleOf = real.ledger.roleOf.bind(real.ledger)
    real.ledger.roleOf = (peer) => (roleOf(peer) === 'storage' ? 'member' : roleOf(peer))
    return real
  },
  // A writer looks for other copies of what it encrypts.
  'asks-by-plain-cid': (real) => {
    const current = real.keys.current.bind(real.keys)
    real.keys.current = async (folder) => {
      const key = await current(folder)
      const nameOf: typeof key.nameOf = (plain, digest) => {
        Array.fromAsync(real.exchange.askConnected(plainCid(digest))).catch(() => {})
        return key.nameOf(plain, digest)
      }
      return overriding(key, { nameOf })
    }
    return real
  },
}

function withWriters(state: State): State {
  const folders = Array.from(state.folders, ([id, folder]) => {
    const readers = new Map(folder.readers)
    for (const [peer, access] of readers) if (access.level === 'read') readers.set(peer, { ...access, level: 'write' })
    return [id, { ...folder, readers }] as const
  })
  return { ...state, folders: new Map(folders) }
}
