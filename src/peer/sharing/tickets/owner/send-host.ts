// A libp2p host that serves one `send`, under a temporary identity. Of the cluster's secrets it has at most the network
// key, which is enough to be reached through the cluster's *hubs*, the reachable peers through which others connect.
import type { Abortable } from '../../../../base/abort.ts'
import { type Clock, sleep } from '../../../../base/clock.ts'
import { silentLog as log } from '../../../../base/log.ts'
import type { Random } from '../../../../base/random.ts'
import type { Scope } from '../../../../base/scope.ts'
import { memoryTable } from '../../../../content/store/memory.ts'
import type { PeerInfo } from '../../../../core/peer.ts'
import type { Throttles } from '../../../../network/exchange/throttled-network.ts'
import type { Host, HostOptions } from '../../../../network/p2p/host.ts'
import { newIdentity } from '../../../../network/p2p/identity.ts'
import { openHost } from '../../../../network/p2p/open-host.ts'
import { newSecret } from '../../../../network/p2p/secrets/keys.ts'
import { keysOf, secretsOf } from '../../../../network/p2p/secrets/secrets.ts'
import type { Config } from '../../../home/config.ts'
import type { Home } from '../../../home/home.ts'
import type { Takedowns } from '../../../node/deny/takedowns.ts'
import { secretsIn } from '../../../node/join.ts'
import { PasswordGate } from '../../links/password-gate.ts'
import { guestTimes } from '../limits.ts'
import { type Issued, issueTicket, type TicketTerms } from './issue.ts'
import type { Offer } from './offer.ts'
import { Reception } from './reception.ts'

interface OwnHostDeps {
  home: Home
  config: Config
  /** The user has chosen the ports. */
  keepsPorts?: boolean
  find: (secret: string) => Offer | undefined
  takedowns?: Takedowns | undefined
  hubs: readonly PeerInfo[]
  throttles: Throttles
  clock: Clock
  random: Random
}

export interface OwnHostOptions extends Abortable {
  /** Closes the host. */
  scope: Scope
  /** Called if nobody elsewhere could reach the host, and it has no hub. Gives a value of the `rendezvous` setting. */
  chooseRendezvous?: (() => Promise<string>) | undefined
}

export async function issueOnOwnHost(deps: OwnHostDeps, terms: TicketTerms, options: OwnHostOptions): Promise<Issued> {
  const { config, find, takedowns, hubs, throttles, clock, random } = deps
  const { scope, signal } = options

  const host = scope.use(await openHost({ clock, random, log, datastore: memoryTable() }, await hostOptions(deps)))
  const reception = new Reception({ find, takedowns, passwords: new PasswordGate({ clock }), throttles, clock })
  scope.defer(await reception.open(host, () => hubs))
  host.stayConnected(hubs)

  const issue = async (): Promise<Issued> => {
    await untilReachable(deps, host, { signal })
    return await issueTicket({ host, hubs, members: [], clock, log }, terms, { signal })
  }

  const issued = await issue()
  if (issued.opens === 'everybody' || hubs.length > 0 || config.rendezvous !== 'off') return issued

  const rendezvous = (await options.chooseRendezvous?.()) ?? 'off'
  if (rendezvous === 'off') return issued

  await host.change({ announce: config.announce, relayRate: config['relay.rate'], rendezvous })
  return await issue()
}

async function hostOptions({ home, config, keepsPorts, random }: OwnHostDeps): Promise<HostOptions> {
  const secrets = await secretsIn(home)
  const networkKey = secrets ? keysOf(secrets.current).networkKey : newSecret(random)

  // The peer's own ports stay free, unless the user has chosen them or forwards one.
  const addressesWithoutTls = config.listen.filter((address) => !address.includes('/tls'))
  const onFreePorts = addressesWithoutTls.map((address) => address.replace(/\/tcp\/\d+/, '/tcp/0'))

  return {
    identity: newIdentity(),
    listen: keepsPorts || config.announce.length > 0 ? addressesWithoutTls : onFreePorts,
    announce: config.announce,
    rendezvous: config.rendezvous,
    bootstrap: [],
    network: { kind: 'private', secrets: secretsOf({ kind: 'hub', bytes: networkKey }, secrets?.generation) },
    mdns: false,
  }
}

/** Gives a new host some seconds to reach a hub and the rendezvous. */
async function untilReachable({ hubs, clock }: OwnHostDeps, host: Host, { signal }: Abortable): Promise<void> {
  const untilMs = clock.monotonicMs() + guestTimes.probeMs
  // A connection is ready once the other side has listed its protocols.
  const lacksHub = () => hubs.length > 0 && !host.network.connected().some(({ protocols }) => protocols.length > 0)
  const lacksRendezvous = () => host.status().rendezvous.state === 'starting'

  while ((lacksHub() || lacksRendezvous()) && clock.monotonicMs() < untilMs)
    await sleep(clock, guestTimes.probePollMs, signal)
}
