// The operations on names, which are aborted when the peer stops. A cluster's names are available only to its
// members, and those of a peer in the open network only to that peer. IPNS works on any peer with a DHT.

import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import { option } from '../../../advice/option.ts'
import type { NameInfo } from '../../../api/names.ts'
import type { PeerNames } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { advise, type Sentence } from '../../../base/suggestions.ts'
import { RecordsError } from '../../../content/records/errors.ts'
import { fileTreeName } from '../../../content/records/name-keys.ts'
import { parsePolicy, type SetOptions, watchNames } from '../../../content/records/names.ts'
import { isUnanswered } from '../../../core/inconclusive.ts'
import { parseIpnsName } from '../../../core/ipns-name.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { ipnsInfo, type Publication, type PublishOptions } from '../../../network/routing/ipns.ts'
import { NodeError } from '../../home/errors.ts'
import type { Components } from '../../node/assemble.ts'
import { shareOwnValue } from '../../node/ipns/machine-values.ts'
import { requireMember, requireRecords } from '../../node/membership.ts'
import { isIpnsName, type NameSources, nameAt } from '../../node/named-content.ts'
import type { OnlineDeps } from '../../node/online.ts'
import type { OnlineLifecycle } from '../../node/online-lifecycle.ts'
import type { Operations } from '../in-flight.ts'
import { localPinsLabeled } from '../pins/local-labels.ts'
import { type NameResolvers, publishable } from '../reading/refs.ts'
import { noteOnValue } from './name-keeping.ts'

export interface NamesDeps extends Pick<OnlineDeps, 'clock' | 'log'> {
  follow: OnlineLifecycle['follow']
  operations: Operations
  setPinned: PeerNames['set']
  /** Runs a write that makes no pin, and releases what the name kept before. */
  releasing(
    name: string,
    options: Abortable & { waits?: boolean },
    write: (onReplacing: SetOptions['onReplacing']) => Promise<NameInfo>,
  ): Promise<NameInfo>
  publishWithKey(key: string, ref: string, options: PublishOptions): Promise<Publication & { name: PeerId }>
  /** Applies takedowns to a name's next value. */
  beforePublish(name: PeerId, value: string, options: { signal: AbortSignal }): Promise<void>
  /** Undefined on a peer that has no folders. */
  words: () => AllFolders['words'] | undefined
  /** True if the peer runs in the open network. */
  isOpen: () => boolean
  /** Throws NO_PEER while the peer is offline. */
  needOnline: () => Pick<
    Components,
    'names' | 'ipns' | 'members' | 'isAlone' | 'records' | 'roots' | 'pins' | 'localPins'
  >
}

type IpnsMethod = 'publish' | 'resolve'

export function peerNames(deps: NamesDeps): PeerNames {
  return { ...ipnsMethods(deps), ...clusterNameMethods(deps) }
}

function ipnsMethods({
  operations,
  publishWithKey,
  beforePublish,
  needOnline,
  isOpen,
  words,
}: NamesDeps): Pick<PeerNames, IpnsMethod> {
  return {
    publish: (ref, { key = 'self', lifetimeMs, ttlMs, ...options } = {}) =>
      operations.run(options, async (signal) => {
        const components = needOnline()
        const { ipns, members } = components

        if (key !== 'self') {
          const { name, record, servers } = await publishWithKey(key, ref, { lifetimeMs, ttlMs, signal })
          return { ...ipnsInfo(name, record), servers, network: 'open' }
        }

        // This takes no folder, but must not choose the name for a word that is both.
        const { folder: _folder, ...resolvers } = resolversOf(components)
        const requireOneMeaning = async (word: string): Promise<void> =>
          await words()?.requireOneMeaning(word, { signal })
        const value = await publishable(ref, { ...resolvers, requireOneMeaning }, members.self, { signal })
        if (components.isAlone) await beforePublish(members.self, value, { signal })
        const { record, servers } = await ipns.publish(value, { lifetimeMs, ttlMs, signal })
        await shareOwnValue(components, { signal })
        return { ...ipnsInfo(members.self, record), servers, network: isOpen() ? 'open' : 'private' }
      }),

    resolve: (name, options = {}) =>
      operations.run(options, async (signal) => {
        const peer = parseIpnsName(name)
        return ipnsInfo(peer, await needOnline().ipns.resolve(peer, { signal }))
      }),
  }
}

const pinOnlyOptions = ['copies', 'wait', 'maxSize'] as const

function clusterNameMethods(deps: NamesDeps): Omit<PeerNames, IpnsMethod> {
  const { operations, needOnline, releasing, follow, clock, log } = deps
  const needNames = () => requireRecords(needOnline()).names

  return {
    get: (name, options = {}) =>
      operations.run(options, (signal) => needNames().get(name, { ...definedOnly(options), signal })),
    set: (name, value, options = {}) =>
      operations.run(options, async (signal) => {
        const components = needOnline()
        const { names } = requireRecords(components)
        await deps.words()?.requireFreeForName(name, { ...options, signal })
        if (options.pin) return await deps.setPinned(name, value, { ...definedOnly(options), signal })

        const pinOption = pinOnlyOptions.find((key) => options[key] !== undefined)
        if (pinOption)
          throw new NodeError(
            'REQUEST_INVALID',
            advise`${option(pinOption)} applies only together with ${option('pin')}`,
          )

        const written = await releasing(name, options, (onReplacing) =>
          names.set(name, value, { ...definedOnly(options), onReplacing, signal }),
        )

        // After the write: from then on, the pin cannot be removed without `force`.
        return { ...written, ...(await noteOnValue({ ...components, clock }, value, { signal })) }
      }),
    remove: (name, options = {}) =>
      operations.run(options, (signal) =>
        releasing(name, { ...options, waits: true, signal }, (onReplacing) =>
          needNames().remove(name, { ...definedOnly(options), onReplacing, signal }),
        ),
      ),

    list: (prefix = '', options = {}) =>
      operations.stream(options, (signal) =>
        needNames().list(prefix, {
          r: options.r,
          partial: options.partial || undefined,
          after: options.after,
          limit: options.limit,
          signal,
        }),
      ),

    watch: (prefix = '', options = {}) =>
      operations.stream(options, (signal) => {
        // Throw now if this peer is offline or has no names.
        needNames()

        const followRecords: Parameters<typeof watchNames>[0]['follow'] = (attach) =>
          follow(({ components }) => attach(components.records))
        return watchNames({ clock, log, follow: followRecords }, prefix, { initial: options.initial, signal })
      }),

    history: (name, options = {}) =>
      operations.stream(options, (signal) => needNames().history(name, { r: options.r, signal })),

    policy: (prefix, policy, options = {}) =>
      operations.run(options, (signal) => needNames().policy(prefix, parsePolicy(policy), { signal })),
    policies: (options = {}) => operations.stream(options, () => needNames().policies()),
  }
}

/** The resolvers for the names in a REF. Looking up a name throws NO_MEMBER on a peer that has none. */
export function resolversOf(
  components: Pick<Components, 'names' | 'ipns' | 'members' | 'isAlone' | 'pins' | 'localPins'>,
  folders?: Pick<AllFolders, 'unixfsRoot'>,
): NameResolvers {
  return {
    folder: async (name, options) =>
      await folders?.unixfsRoot(name, options).catch((error: unknown) => {
        // If this peer was forgotten while running, throw that as the cause. It still has its folders then, but the
        // other members no longer answer it.
        requireMember(components)
        throw error
      }),
    async pinsLabeled(label, options) {
      if (components.members.standing !== 'member') return await localPinsLabeled(components, label, options)
      return await components.pins.findByLabel(label, options)
    },
    names: { get: (name, options) => requireRecords(components).names.get(name, options) },
    ipns: components.ipns,
  }
}

/** Like `resolversOf`, but uses only this machine's replica of the names and its open folders. */
export function localResolvers(
  { names }: Pick<Components, 'names'>,
  folder: NonNullable<NameResolvers['folder']>,
): NameResolvers {
  const resolve = (): never => {
    throw new NodeError('REQUEST_INVALID', 'an IPNS name cannot be resolved offline')
  }
  return { folder, names: { get: async (name) => names.peek(name) }, ipns: { resolve } }
}

/**
 * Throws STILL_NAMED if a name of any kind points at this content, or at a path inside it, and QUORUM_UNAVAILABLE if one
 * may. `isByKubo` words the errors for a client of Kubo's RPC, which cannot skip this check.
 */
export async function requireUnnamed(
  components: NameSources,
  cid: CID,
  { isByKubo = false, signal }: Abortable & { isByKubo?: boolean },
): Promise<void> {
  const name = await nameAt(components, cid, { signal }).catch((cause: unknown) => {
    if (!isUnanswered(cause)) throw cause
    const remedy = isByKubo ? 'try again later' : advise`${option('force')} skips this check`
    const why = advise`${cid} is kept, because a name may point to it (${remedy}): ${sentenceOf(cause)}`
    throw new RecordsError('QUORUM_UNAVAILABLE', why, { retryable: true, cause })
  })
  if (name === undefined) return

  throw new NodeError('STILL_NAMED', advise`${cid} is kept: ${isByKubo ? namedForKubo(name) : named(name)}`)
}

function named(name: string): Sentence {
  const first = isIpnsName(name)
    ? advise`point it elsewhere with '${commands.namePublish()}'`
    : advise`run '${commands.nameRm(name)}'`
  return advise`the name '${name}' points to it; ${first} first, or use ${option('force')}`
}

function namedForKubo(name: string): Sentence {
  if (name === fileTreeName)
    return "it is the root of the file tree, and stays until that changes, as by 'ipfs files rm'"
  if (isIpnsName(name)) return `the name '${name}' points to it; point it elsewhere with 'ipfs name publish' first`

  return advise`the name '${name}' points to it, which Kubo's RPC cannot change; run '${commands.nameRm(name)}' first`
}

type Defined<T> = { [K in keyof T]: Exclude<T[K], undefined> }

/** Removes the options whose value is undefined. */
function definedOnly<T extends object>(options: T): Defined<T> {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as Defined<T>
}
