// The names of a running peer as commands and programs use them: each call is an operation, which ends with the peer. Names of
// the cluster are its members'; IPNS is everybody's who has a DHT, in the open network too.

import type { CID } from 'multiformats/cid'
import type { PeerNames } from '../../api/operations.ts'
import type { Abortable } from '../../base/abort.ts'
import { parseIpnsName } from '../../core/ipns-name.ts'
import { parseRef } from '../../core/ref.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { NodeError } from '../home/errors.ts'
import type { Components } from '../node/assemble.ts'
import type { Belonging } from '../node/online-lifecycle.ts'
import { requireMember } from '../node/membership.ts'
import type { OnlineDeps } from '../node/online.ts'
import { parsePolicy, watchNames } from '../../content/records/names.ts'
import { ipnsInfo } from '../../network/routing/ipns.ts'
import type { Operations } from './in-flight.ts'
import { type Namers, publishable } from './refs.ts'

export interface NamesDeps extends Pick<OnlineDeps, 'clock' | 'log'> {
  follow: Belonging['follow']
  operations: Operations
  /** Throws NO_PEER while the peer is offline. */
  needOnline: () => Pick<Components, 'names' | 'ipns' | 'members'>
}

export function peerNames({ operations, needOnline, follow, clock, log }: NamesDeps): PeerNames {
  const needNames = () => requireMember(needOnline()).names
  return {
    publish: (ref, { lifetimeMs, ...options } = {}) =>
      operations.run(options, async (signal) => {
        const components = needOnline()
        const { ipns, members } = components
        const value = await publishable(ref, namersOf(components), members.self, { signal })
        const { record, servers } = await ipns.publish(value, { ...given({ lifetimeMs }), signal })
        return { ...ipnsInfo(members.self, record), servers }
      }),
    resolve: (name, options = {}) =>
      operations.run(options, async (signal) => {
        const peer = parseIpnsName(name)
        return ipnsInfo(peer, await needOnline().ipns.resolve(peer, { signal }))
      }),
    get: (name, options = {}) =>
      operations.run(options, (signal) => needNames().get(name, { ...given(options), signal })),
    set: (name, value, options = {}) =>
      operations.run(options, (signal) => needNames().set(name, value, { ...given(options), signal })),
    remove: (name, options = {}) =>
      operations.run(options, (signal) => needNames().remove(name, { ...given(options), signal })),
    list: (prefix = '', options = {}) =>
      operations.stream(options, (signal) => needNames().list(prefix, { r: options.r, signal })),
    watch: (prefix = '', options = {}) =>
      operations.stream(options, (signal) => {
        needNames()
        return watchNames(
          { clock, log, follow: (attach) => follow(({ components }) => attach(components.records)) },
          prefix,
          { initial: options.initial, signal },
        )
      }),
    history: (name, options = {}) =>
      operations.stream(options, (signal) => needNames().history(name, { r: options.r, signal })),
    policy: (prefix, policy, options = {}) =>
      operations.run(options, (signal) => needNames().policy(prefix, parsePolicy(policy), { signal })),
    policies: (options = {}) => operations.stream(options, () => needNames().policies()),
  }
}

/** What resolves the names in a REF. That of the cluster throws NO_MEMBER where there is none. */
export function namersOf(
  components: Pick<Components, 'names' | 'ipns' | 'members'> & Partial<Pick<Components, 'pins'>>,
  folders?: Pick<AllFolders, 'picture'>,
): Namers {
  return {
    folder: async (name, options) =>
      await folders?.picture(name, options).catch((error: unknown) => {
        // Who was forgotten while it ran still has its folders, and nobody answers it: that is the reason to tell.
        requireMember(components)
        throw error
      }),
    called: async (label, options) =>
      components.members.standing === 'member' ? ((await components.pins?.called(label, options)) ?? []) : [],
    names: { get: (name, options) => requireMember(components).names.get(name, options) },
    ipns: components.ipns,
  }
}

/** The same from what this machine has: its replica of the names, and the folders that are open here. */
export function localNamers({ names }: Pick<Components, 'names'>, folder: NonNullable<Namers['folder']>): Namers {
  const resolve = (): never => {
    throw new NodeError('REQUEST_INVALID', 'an IPNS name cannot be resolved offline')
  }
  return { folder, names: { get: async (name) => names.peek(name) }, ipns: { resolve } }
}

/** Throws STILL_NAMED if a name shows this content, or something below it. */
export async function requireUnnamed(
  { members, names }: Pick<Components, 'members' | 'names'>,
  cid: CID,
  options: Abortable,
): Promise<void> {
  if (members.standing !== 'member') return
  const root = cid.toV1().toString()
  for await (const { name, value, conflicts } of names.list('', { ...options, r: 'one' })) {
    if (![value, ...conflicts].some((value) => value !== null && rootIn(value) === root)) continue
    const what = `the name '${name}' shows it: 'potluck name rm ${name}' first, or --force`
    throw new NodeError('STILL_NAMED', `${cid} is kept: ${what}`)
  }
}

function rootIn(value: string): string | undefined {
  try {
    return parseRef(value.trim()).root.toV1().toString()
  } catch {
    return undefined
  }
}

type Given<T> = { [K in keyof T]: Exclude<T[K], undefined> }

/** Without the options that are there and undefined. */
function given<T extends object>(options: T): Given<T> {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as Given<T>
}
