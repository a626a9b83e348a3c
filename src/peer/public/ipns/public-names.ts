// The background work on IPNS keys, and what the rest of the peer needs from it. It is `publicNames` in `PeerParts`.
//
// For a public gateway: `recordOf(name)` returns the current signed record of one of the cluster's own keys, from
// memory. It knows only values whose target is published, and only while this member's public host is open.
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { logged } from '../../../base/failures.ts'
import { Scope } from '../../../base/scope.ts'
import { runWorkers } from '../../../base/worker.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import { ipnsKeyOf } from '../../../core/ipns-name.ts'
import { compareIpnsRecords, type IpnsRecord, verifyIpnsRecord } from '../../../core/ipns-record.ts'
import type { PeerId } from '../../../core/peer.ts'
import { NameAnnouncer, type NameDht } from '../../../network/routing/name-announcer.ts'
import { refuseDeniedNames } from '../../node/deny/names.ts'
import type { DenyRules } from '../../node/deny/rules.ts'
import { ipnsTimes } from '../../node/ipns/limits.ts'
import { shareOwnValue } from '../../node/ipns/machine-values.ts'
import { hasRecords } from '../../node/membership.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import type { OnlineLifecycle } from '../../node/online-lifecycle.ts'
import { KeyKeeper } from './keeper.ts'
import { KeyStore } from './key-store.ts'

interface PublicNamesDeps extends Pick<OnlineDeps, 'clock' | 'random' | 'log' | 'activity'> {
  follow: OnlineLifecycle['follow']
  needOnline: () => Online
}

export class PublicNames {
  readonly #deps: PublicNamesDeps
  readonly #announcer: NameAnnouncer
  #keeper: KeyKeeper | undefined
  /** For the DHT of a member's public host. An open peer applies its rules to its own DHT when it starts. */
  #memberRules: DenyRules | undefined
  /** Resolves when the workers of earlier online periods have stopped. */
  #stopped: Promise<unknown> = Promise.resolve()

  constructor(deps: PublicNamesDeps) {
    this.#deps = deps
    this.#announcer = new NameAnnouncer('announcing IPNS names', deps.clock)
  }

  start(scope: Scope): void {
    scope.defer(async () => {
      await this.#stopped
    })
    scope.defer(this.#deps.follow((online) => this.#attach(online)))
  }

  recordOf(name: PeerId): IpnsRecord | undefined {
    return this.#announcer.recordOf(name)
  }

  /** Announces the names in this DHT, which is in the open network, until the returned function is called. */
  announceIn(dht: NameDht): () => void {
    const use = (next: NameDht | undefined): void => {
      this.#announcer.use(next)
      this.#keeper?.adapt()
    }

    const { clock } = this.#deps
    const stopRefusing = this.#memberRules && refuseDeniedNames(dht, this.#memberRules, clock)

    use(dht)
    dht.watch?.onChange(() => this.#announcer.noteServersChanged())
    return () => {
      stopRefusing?.()
      if (this.#announcer.dht === dht) use(undefined)
    }
  }

  /** Sends a changed name at once, if this machine is in the open network. Returns how many servers accepted it. */
  async announce(name: PeerId, options: Abortable): Promise<number> {
    await this.#keeper?.refresh(name, options)
    return await this.#announcer.put(name, options)
  }

  /** Encrypts the keys for the admins that lack them, so that this machine may go at once. */
  async shareKeys(options: Abortable): Promise<void> {
    await this.#keeper?.updateAll(options)
  }

  /** The highest sequence number of a name in the open network, if this machine can look it up in time. */
  async publicSequenceOf(name: PeerId, options: Abortable): Promise<bigint | undefined> {
    const { clock, log, needOnline } = this.#deps
    const { dht } = this.#announcer
    if (!dht) return undefined

    const lookUp = (signal: AbortSignal) => dht.getValues(ipnsKeyOf(name), { signal })
    const values = await withDeadline(clock, ipnsTimes.optionalQueryMs, 'the lookup', lookUp, options).catch(
      (error) => {
        options.signal?.throwIfAborted()
        log.debug(`publishing without checking the current record in the DHT: ${sentenceOf(error)}`)
        return []
      },
    )

    // An expired record still tells its sequence number, so check only the signatures.
    const { signer } = needOnline().host
    const verified = await Promise.allSettled(
      values.map((bytes) => verifyIpnsRecord(bytes, name, { signer, nowMs: 0 })),
    )
    const records = verified.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []))
    return records.sort(compareIpnsRecords)[0]?.sequence
  }

  #attach({ components, host }: Online): () => void {
    const { clock, log } = this.#deps
    const scope = new Scope()
    const store = new KeyStore(components, this.#deps)
    const keeper = scope.use(new KeyKeeper({ store, announcer: this.#announcer, signer: host.signer, clock }))
    this.#keeper = keeper
    this.#memberRules = components.isAlone ? undefined : components.takedowns.rules

    components.ipns.ownRecordOf = async (name, options) => {
      const isStorage = components.ledger.roleOf(components.members.self) === 'storage'
      if (!hasRecords(components) || isStorage || store.isMachineName(name)) return undefined

      const key = store.keyIn(acceptPartial(await store.read(name, options)))
      return key && (await keeper.publicRecordOf(key, options))
    }

    const ending = new AbortController()
    const { signal } = ending
    const sharing = shareOwnValue(components, { signal }).catch(logged(log, 'record the value of an IPNS name', signal))
    scope.defer(() => sharing)

    const stopAnnouncing = components.isAlone ? this.announceIn(host.dht) : undefined
    runWorkers(scope, this.#deps, [keeper, this.#announcer])

    return () => {
      ending.abort()
      this.#keeper = undefined
      stopAnnouncing?.()
      this.#announcer.hideAll()
      this.#stopped = Promise.all([this.#stopped, scope.close().catch(logged(log, 'stop the work on IPNS names'))])
    }
  }
}
