// Deliberate bugs, injected one at a time to verify that the checks detect them. Each replaces a dependency of the pins
// component, or modifies a peer's components or open folders. Production code does neither.

import { acceptPartial } from '../../../core/inconclusive.ts'
import type { Member } from '../../../core/member.ts'
import type { FetchSession } from '../../../core/ports.ts'
import { type RootEdit, RootsView } from '../../../core/roots.ts'
import { plainCid } from '../../../core/sealed.ts'
import { registerPrefix } from '../../../folders/commits/register.ts'
import { stageAnswers, stagingProtocol } from '../../../folders/commits/staging.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { State } from '../../../network/rights/state.ts'
import type { Components, Ports } from '../../../peer/node/assemble.ts'
import { mayFailUnderFaults } from '../expected-failure.ts'
import { overriding } from '../overriding.ts'

/** Takes the real dependencies of the pins component, and returns faulty ones. */
type PinsBug = NonNullable<Ports['spoil']>
type PinsDeps = ReturnType<PinsBug>
/** Modifies or wraps a peer's components. */
type ComponentsBug = (real: Components) => Components

export interface Bug {
  pins: PinsBug | undefined
  components: ComponentsBug | undefined
  folder: ((open: OpenFolder) => void) | undefined
}

/** Bugs for the pool, which replicates content in groups of blocks. */
const ofPool = {
  // A holder leaves out one of several blocks that it fetches for a group, and an audit may miss that.
  'skips-a-block': (real) =>
    withSessions(real, (session) => ({
      fetchAll(roots, options) {
        const hasSeveral = roots.length > 2
        return session.fetchAll(hasSeveral ? roots.slice(1) : roots, options)
      },
    })),
  // The machine that creates a group releases all but the manifest before any holder has proven a copy.
  'drops-own-writes': (real) =>
    withEdits(real, (edit) => (`${edit.name}`.startsWith('manifest/') ? { ...edit, metadataOnly: true } : edit)),
  // The store's garbage collection roots are never removed or reduced to metadata, so no content is released.
  'never-releases': (real) =>
    withEdits(real, (edit) => {
      const isRemoval = !edit.root
      return isRemoval ? undefined : { ...edit, metadataOnly: false }
    }),
  // A holder does not count its existing copies against its capacity.
  'ignores-capacity': (real) => ({ ...real, store: overriding(real.store, { heldBytes: 0 }) }),
} satisfies Record<string, PinsBug>

/** Bugs for pins that are replicated whole. */
const ofPins = {
  // A holder reports a pin as held when only its root has arrived.
  'held-too-soon': (real) =>
    withSessions(real, (session) => ({
      async fetchDag(cid, options) {
        await session.get(cid, options)
      },
    })),
  // A coordinator receives `held` when a member responds `fetching`.
  'trims-too-soon': (real) => ({
    ...real,
    async openCalls(options) {
      const calls = await real.openCalls(options)
      const falsify = (answer: Uint8Array): Uint8Array => {
        const text = Buffer.from(answer).toString('latin1')
        // In CBOR, a short string begins with the byte 0x60 plus its length.
        return Buffer.from(text.replaceAll('\x68fetching', '\x64held'), 'latin1')
      }
      return overriding(calls, { call: async (...given) => falsify(await calls.call(...given)) })
    },
  }),
  // A partitioned coordinator considers every member alive.
  'names-blindly': ({ membership, ...real }) => {
    const alive = (member: Member): Member => ({ ...member, liveness: 'alive' })
    const members = (): Member[] => membership.members().map(alive)
    return {
      ...real,
      membership: overriding(membership, { members, member: (id) => members().find(({ peer }) => peer === id) }),
    }
  },
} satisfies Record<string, PinsBug>

const ofRights = {
  // A folder keeps encrypting with its first key, even after a reader is revoked.
  'keeps-old-key': (real) => {
    real.keys.current = async (folder) => real.keys.held(folder)[0]!.key
    return real
  },
  // Folders treat read-only machines as writers.
  'ignores-read-only': (real) => ({
    ...real,
    ledger: overriding(real.ledger, {
      get state() {
        return withWriters(real.ledger.state)
      },
    }),
  }),
  // Storage machines are treated as members, and so receive unencrypted records and pins.
  'trusts-storage': (real) => {
    const roleOf = real.ledger.roleOf.bind(real.ledger)
    real.ledger.roleOf = (peer) => (roleOf(peer) === 'storage' ? 'member' : roleOf(peer))
    return real
  },
  // A writer queries its peers for the plaintext CID of each block that it encrypts, which leaks the hash.
  'asks-by-plain-cid': (real) => {
    const current = real.keys.current.bind(real.keys)
    real.keys.current = async (folder) => {
      const key = await current(folder)
      const nameOf: typeof key.nameOf = (plain, digest) => {
        Array.fromAsync(real.exchange.askConnected(plainCid(digest))).catch(mayFailUnderFaults)
        return key.nameOf(plain, digest)
      }
      return overriding(key, { nameOf })
    }
    return real
  },
} satisfies Record<string, ComponentsBug>

const ofCommits = {
  // A member confirms that it has staged a commit, and stores nothing.
  'stages-nothing': (real) => ({
    ...real,
    openCalls(options) {
      if (options.protocol !== stagingProtocol) return real.openCalls(options)
      const answer = async () => stageAnswers.encode({ noRoom: undefined, takesBlocks: true, receipt: undefined })
      return real.openCalls({ ...options, answer })
    },
  }),
  // A bucket commit that has lost a race overwrites the winner's record (the "register") instead of starting over.
  'overwrites-the-register': (real) => {
    const put: Components['records']['put'] = async (key, value, options) => {
      if (!key.startsWith(registerPrefix)) return await real.records.put(key, value, options)
      const { context: ifVersion } = acceptPartial(await real.records.get(key, { strict: true }))
      return await real.records.put(key, value, { ...options, ifVersion })
    }
    return { ...real, records: overriding(real.records, { put }) }
  },
} satisfies Record<string, ComponentsBug>

const ofHistory = {
  // A restarted peer always reuses its writer ID, so two writes can get the same counter. A merge detects that from the
  // retained versions, so the retention period is also set to nothing.
  'reuses-counters': ({ writers, state }) => {
    Object.defineProperty(writers, 'isConfirmed', { value: true })
    Object.defineProperty(state.policy, 'keepMs', { value: () => Number.NEGATIVE_INFINITY })
  },
} satisfies Record<string, Bug['folder']>

/** Bugs that make a peer report falsely that data can be recovered. */
const ofClaims = {
  // A key counts as a means of recovery although it was never shown to the user. The record that says whether it was
  // shown is written where nobody reads it.
  'counts-unprinted-keys': {
    components(real) {
      const put: Components['records']['put'] = (key, value, options) =>
        real.records.put(key.replace('key-shown/', 'unread/'), value, options)
      return { ...real, records: overriding(real.records, { put }) }
    },
  },
  // A snapshot of a lean folder only refers to the user's files, instead of storing their content.
  'snapshots-no-content': {
    folder({ replication }) {
      replication.secureContent = async () => {}
    },
  },
  // A holder does not report its trash during a restore from a kit.
  'hides-the-trash': {
    components: (real) => ({
      ...real,
      vault() {
        const pool = real.vault()?.pins.pool
        // Replace the method only once. The replacement is an own property, whereas the original is inherited.
        if (pool && !Object.hasOwn(pool, 'survey')) {
          const survey = pool.survey.bind(pool)
          pool.survey = async (...given) => ({ ...(await survey(...given)), hasTrash: false })
        }
        return real.vault()
      },
    }),
  },
} satisfies Record<string, Partial<Bug>>

export type BugName =
  | keyof typeof ofClaims
  | keyof typeof ofHistory
  | keyof typeof ofPool
  | keyof typeof ofPins
  | keyof typeof ofRights
  | keyof typeof ofCommits

export const claimBugs = Object.keys(ofClaims) as BugName[]
export const pinBugs = Object.keys(ofPins) as BugName[]
export const poolBugs = Object.keys(ofPool) as BugName[]
export const rightsBugs = Object.keys(ofRights) as BugName[]
export const historyBugs = Object.keys(ofHistory) as BugName[]
/** All bugs except `claimBugs` and `pinBugs`. */
export const bugNames = [...poolBugs, ...rightsBugs, ...historyBugs, ...Object.keys(ofCommits)] as BugName[]

export function bugNamed(name: BugName): Bug {
  const pins: Record<string, PinsBug> = { ...ofPool, ...ofPins }
  const components: Record<string, ComponentsBug> = { ...ofRights, ...ofCommits }
  const folders: Record<string, Bug['folder']> = ofHistory
  const claims: Record<string, Partial<Bug>> = ofClaims
  return { pins: pins[name], components: components[name], folder: folders[name], ...claims[name] }
}

/** A ledger state in which every read-only reader is a writer. */
function withWriters(state: State): State {
  const folders = Array.from(state.folders, ([id, folder]) => {
    const readers = new Map(folder.readers)
    for (const [peer, access] of readers) {
      if (access.level === 'read') readers.set(peer, { ...access, level: 'write' })
    }
    return [id, { ...folder, readers }] as const
  })
  return { ...state, folders: new Map(folders) }
}

/** Overrides methods of every fetch session. */
function withSessions(real: PinsDeps, overridesOf: (session: FetchSession) => Partial<FetchSession>): PinsDeps {
  const session: PinsDeps['fetcher']['session'] = (...given) => {
    const opened = real.fetcher.session(...given)
    return overriding(opened, overridesOf(opened))
  }
  return { ...real, fetcher: { session } }
}

/** Rewrites every edit of the garbage collection roots. `rewrite` drops an edit by returning undefined. */
function withEdits(real: PinsDeps, rewrite: (edit: RootEdit) => RootEdit | undefined): PinsDeps {
  const pins = new RootsView(real.store.pins, {})
  pins.change = (change) => {
    const edits = change.edits.map(rewrite).filter((edit) => edit !== undefined)
    return real.store.pins.change({ ...change, edits })
  }
  pins.guard = (guard) => real.store.pins.guard(guard)
  return { ...real, store: overriding(real.store, { pins }) }
}
