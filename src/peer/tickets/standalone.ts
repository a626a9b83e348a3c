// `send` without a running peer. It reads the home directory, if there is one, and releases it at once. Its libp2p host
// has a temporary identity. Of the cluster's secrets it has at most the network key, which is enough to be reached
// through the cluster's *hubs*, the reachable peers through which others connect.
import type { SendOptions, Sent, Uploaded, UploadOptions } from '../../api/tickets.ts'
import type { Abortable } from '../../base/abort.ts'
import { systemClock as clock, sleep } from '../../base/clock.ts'
import { silentLog as log } from '../../base/log.ts'
import { systemRandom as random } from '../../base/random.ts'
import { memoryTable } from '../../content/store/memory.ts'
import type { PeerInfo } from '../../core/peer.ts'
import { isRendezvous } from '../../core/rendezvous.ts'
import { newThrottles } from '../../network/exchange/throttled-network.ts'
import type { Host, HostOptions } from '../../network/p2p/host.ts'
import { newIdentity } from '../../network/p2p/identity.ts'
import { openHost } from '../../network/p2p/open-host.ts'
import { newSecret } from '../../network/p2p/secrets/keys.ts'
import { keysOf, secretsOf } from '../../network/p2p/secrets/secrets.ts'
import { type Outgoing, outgoingAt } from '../gate/outgoing.ts'
import { type Config, mergeConfig, readSettings } from '../home/config.ts'
import type { Home } from '../home/home.ts'
import { clusterTables } from '../home/tables.ts'
import { PasswordGate } from '../links/password-gate.ts'
import { HubList } from '../node/hub-list.ts'
import { secretsIn } from '../node/join.ts'
import { openPeer } from '../operations/open.ts'
import { uploadFiles } from './guest/upload.ts'
import { guestDepsOf } from './guest/visit.ts'
import { guestTimes } from './limits.ts'
import { issueTicket, type TicketTerms } from './owner/issue.ts'
import { Reception } from './owner/reception.ts'
import { type SendingOffer, sendOffer } from './owner/sending.ts'
import type { SendSource } from './owner/sent-files.ts'

export async function* sendAlone(
  home: Home,
  source: SendSource,
  flags: Partial<Config>,
  options: SendOptions,
): AsyncGenerator<Sent> {
  const config = mergeConfig(flags, await readSettings(home))
  const { outgoings, hubs } = await readHome(home, pathsOf(source, options), options)

  const offers = new Map<string, SendingOffer>()
  const throttles = newThrottles(clock, { upload: config['limit.upload'] })
  const reception = new Reception({
    find: (secret) => offers.get(secret),
    passwords: new PasswordGate({ clock }),
    throttles,
    clock,
  })

  await using host = await openHost(
    { clock, random, log, datastore: memoryTable() },
    await hostOptions(home, config, flags),
  )
  using _guests = { [Symbol.dispose]: await reception.open(host, () => hubs) }
  host.stayConnected(hubs)

  const issue = async (terms: TicketTerms, issueOptions: Abortable) => {
    await untilReachable(host, { hasHubs: hubs.length > 0, hasRendezvous: config.rendezvous !== 'off' }, issueOptions)
    return await issueTicket({ host, hubs, members: [], clock, log }, terms, issueOptions)
  }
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

  await using peer = await openPeer({ home, online: false, doing: 'send', signal })
  const { store } = peer.rpc.deps
  const hubList = new HubList(store.table(clusterTables.members), 'private')
  const hubs = hubList.all().filter((hub) => hubList.isWanted(hub, peer.settings.bootstrap))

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

async function hostOptions(home: Home, config: Config, flags: Partial<Config>): Promise<HostOptions> {
  const secrets = await secretsIn(home)
  const networkKey = secrets ? keysOf(secrets.current).networkKey : newSecret(random)

  // The peer's own ports stay free, unless the user has chosen them or forwards one.
  const keepsPorts = flags.listen !== undefined || config.announce.length > 0
  const addressesWithoutTls = config.listen.filter((address) => !address.includes('/tls'))

  return {
    identity: newIdentity(),
    listen: keepsPorts
      ? addressesWithoutTls
      : addressesWithoutTls.map((address) => address.replace(/\/tcp\/\d+/, '/tcp/0')),
    announce: config.announce,
    rendezvous: config.rendezvous,
    bootstrap: [],
    network: { kind: 'private', secrets: secretsOf({ kind: 'hub', bytes: networkKey }, secrets?.generation) },
    mdns: false,
  }
}

/** Gives a new host some seconds to reach a hub and the rendezvous. */
async function untilReachable(
  { network }: Host,
  { hasHubs, hasRendezvous }: { hasHubs: boolean; hasRendezvous: boolean },
  { signal }: Abortable,
): Promise<void> {
  const untilMs = clock.monotonicMs() + guestTimes.probeMs
  // A connection is ready once the other side has listed its protocols.
  const lacksHub = (): boolean => hasHubs && !network.connected().some(({ protocols }) => protocols.length > 0)
  const lacksRendezvous = (): boolean => hasRendezvous && !network.addresses().some(isRendezvous)

  while ((lacksHub() || lacksRendezvous()) && clock.monotonicMs() < untilMs)
    await sleep(clock, guestTimes.probePollMs, signal)
}
