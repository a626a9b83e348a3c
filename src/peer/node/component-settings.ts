// Translates a peer's configuration into the settings of its components, at startup and after a change.
import type { CollectionScheduler } from '../../content/store/collection-scheduler.ts'
import { times } from '../../core/times.ts'
import type { ExchangeOptions } from '../../network/exchange/exchange.ts'
import type { Config } from '../home/config.ts'
import type { Settings } from './assemble.ts'
import { expectedMembers } from './expected-members.ts'
import type { Online, OnlinePorts } from './online.ts'

export function componentSettings(deps: OnlinePorts, config: Config): Settings {
  return {
    ...config,
    ...arrivalOf(deps, config),
    private: config.network === 'private',
    ...replicaSettingsOf(config),
    ...ratesOf(config),
    trashMs: times.trashMs,
  }
}

/**
 * `expected`: how many members this peer must meet, itself included, before it serves quorum operations; 0 if no number
 * is set. `isInvited`: it has other members to find.
 */
function arrivalOf({ host, store }: OnlinePorts, config: Config): { isInvited: boolean; expected: number } {
  const hasMemberSecret = host.secrets()?.current.kind === 'member'
  const expected = hasMemberSecret ? expectedMembers(store, config) : 0

  const isInvited = expected === 0 ? config.bootstrap.length > 0 : expected > 1
  return { expected, isInvited }
}

type Changing = Pick<Online, 'host' | 'hubs' | 'components' | 'machines'> & { collections: CollectionScheduler }

export async function changeParts(
  { host, hubs, components, machines, collections }: Changing,
  config: Config,
): Promise<void> {
  // Change the host first, because it can reject a setting.
  await host.change({ announce: config.announce, relayRate: config['relay.rate'], rendezvous: config.rendezvous })

  hubs.configured = config.hubs
  machines.rename(config.name)
  collections.capacity = config.capacity
  collections.cacheBytes = config['cache.size']
  collections.fetchedBytes = config['cache.fetched']

  components.announcer.changeScope(config.provide)
  components.records.change(config)
  components.changePins(replicaSettingsOf(config))
  components.exchange.change(ratesOf(config))
  await components.members.move(config)
}

/** The settings for storing and repairing replicas. */
function replicaSettingsOf(config: Config) {
  return {
    copies: config.copies,
    capacity: config.capacity,
    graceMs: config['repair.grace'],
    sleepMs: config['repair.sleep'],
    lockMaxMs: config['lock.max'],
    concurrency: config['repair.concurrency'],
  }
}

function ratesOf(config: Config): ExchangeOptions {
  return {
    backgroundRate: config['repair.rate'] || undefined,
    uploadRate: config['limit.upload'],
    downloadRate: config['limit.download'],
  }
}
