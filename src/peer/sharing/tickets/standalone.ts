// `send` without a running peer. It reads the home directory, if there is one, and releases it at once.
import type { SendOptions, Sent, Uploaded, UploadOptions } from '../../../api/tickets.ts'
import type { Abortable } from '../../../base/abort.ts'
import { systemClock as clock } from '../../../base/clock.ts'
import { systemRandom as random } from '../../../base/random.ts'
import { Scope } from '../../../base/scope.ts'
import type { PeerInfo } from '../../../core/peer.ts'
import { newThrottles } from '../../../network/exchange/throttled-network.ts'
import { openLockedHome } from '../../ground/locked-home.ts'
import { type Config, mergeConfig, readSettings } from '../../home/config.ts'
import type { Home } from '../../home/home.ts'
import { clusterTables } from '../../home/tables.ts'
import { HubList } from '../../node/hub-list.ts'
import { type Outgoing, outgoingAt } from '../gate/outgoing.ts'
import { uploadFiles } from './guest/upload.ts'
import { guestDepsOf } from './guest/visit.ts'
import type { TicketTerms } from './owner/issue.ts'
import { issueOnOwnHost, type OwnHostOptions } from './owner/send-host.ts'
import { type SendingOffer, sendOffer } from './owner/sending.ts'
import type { SendSource } from './owner/sent-files.ts'

export async function* sendAlone(
  home: Home,
  source: SendSource,
  flags: Partial<Config>,
  options: SendOptions & Pick<OwnHostOptions, 'chooseRendezvous'>,
): AsyncGenerator<Sent> {
  const config = mergeConfig(flags, await readSettings(home))
  const { outgoings, hubs } = await readHome(home, pathsOf(source, options), options)

  const offers = new Map<string, SendingOffer>()
  const throttles = newThrottles(clock, { upload: config['limit.upload'] })
  const find = (secret: string) => offers.get(secret)
  const hostDeps = { home, config, find, hubs, throttles, clock, random, keepsPorts: flags.listen !== undefined }

  const issue = (terms: TicketTerms, issueOptions: Abortable & { scope: Scope }) =>
    issueOnOwnHost(hostDeps, terms, { ...issueOptions, chooseRendezvous: options.chooseRendezvous })
  const outgoingAt = async (path: string): Promise<Outgoing> => outgoings.get(path)!
  yield* sendOffer({ offers, issue, outgoingAt, home, clock, random }, source, options)
}

export async function uploadAlone(
  home: Home,
  source: SendSource,
  ticket: string,
  options: UploadOptions,
): Promise<Uploaded> {
  const { outgoings } = await readHome(home, pathsOf(source, options), options)
  const outgoingAt = async (path: string): Promise<Outgoing> => outgoings.get(path)!
  return await uploadFiles(await guestDepsOf(home), { source, outgoingAt }, ticket, options)
}

function pathsOf(source: SendSource, { also = [] }: Pick<SendOptions, 'also'>): string[] {
  return typeof source === 'string' ? [source, ...also] : []
}

async function readHome(
  home: Home,
  paths: readonly string[],
  { signal }: Abortable,
): Promise<{ outgoings: Map<string, Outgoing>; hubs: PeerInfo[] }> {
  if (await home.isMissing()) return { outgoings: await outgoingsAt({ home }, paths), hubs: [] }

  await using scope = new Scope()
  const { store, config } = await openLockedHome(scope, { home, doing: 'send', signal })
  const hubList = new HubList(store.table(clusterTables.members), 'private')
  const hubs = hubList.all().filter((hub) => hubList.isWanted(hub, config.bootstrap))

  return { outgoings: await outgoingsAt({ home, store }, paths), hubs }
}

async function outgoingsAt(
  deps: Parameters<typeof outgoingAt>[0],
  paths: readonly string[],
): Promise<Map<string, Outgoing>> {
  const outgoings = new Map<string, Outgoing>()
  for (const path of paths) outgoings.set(path, await outgoingAt(deps, path))

  return outgoings
}
