// Bugs for the checkers to find, one at a time: ports that pins are handed instead of the real ones. Nothing in production
// replaces any.
import type { Ports } from '../../node/assemble.ts'
import { overriding } from '../overriding.ts'

type Spoil = NonNullable<Ports['spoil']>
type Deps = ReturnType<Spoil>

export const pinBugs = ['held-too-soon', 'trims-too-soon', 'names-blindly'] as const
export type PinBug = (typeof pinBugs)[number]

export function pinsWithBug(bug: PinBug | undefined): Spoil | undefined {
  switch (bug) {
    // A holder says that it holds what it has only begun to fetch.
    case 'held-too-soon':
      return (real) => ({ ...real, fetcher: hasty(real.fetcher) })
    // A driver that is cut off takes everybody for alive, and names them.
    case 'names-blindly':
      return (real) => ({ ...real, membership: trusting(real.membership) })
    // A driver takes everybody who has begun for one that has finished, and lets those go that had all of it.
    case 'trims-too-soon':
      return (real) => ({ ...real, openCalls: async (options) => hopeful(await real.openCalls(options)) })
    default:
      return undefined
  }
}

/** Says that all has come when only the root has. */
function hasty(fetcher: Deps['fetcher']): Deps['fetcher'] {
  return {
    session(...given) {
      const session = fetcher.session(...given)
      return overriding(session, { fetchDag: async (cid, more) => void (await session.get(cid, more)) })
    },
  }
}

/** Takes everybody for alive. */
function trusting(membership: Deps['membership']): Deps['membership'] {
  const alive = <M extends { liveness: string }>(member: M): M => ({ ...member, liveness: 'alive' })
  return overriding(membership, {
    members: () => membership.members().map(alive),
    member: (peer) => membership.member(peer) && alive(membership.member(peer)!),
  })
}

type Calls = Awaited<ReturnType<Deps['openCalls']>>

/** Hears `held` where a member has said `fetching`: texts of DAG-CBOR, with their lengths before them. */
function hopeful(calls: Calls): Calls {
  const [said, heard] = ['\x68fetching', '\x64held']
  return overriding(calls, {
    call: async (...given) => {
      const answer = Buffer.from(await calls.call(...given)).toString('latin1')
      return new Uint8Array(Buffer.from(answer.replaceAll(said, heard), 'latin1'))
    },
  })
}
