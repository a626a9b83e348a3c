// The names that users have given to the cluster's machines. Each machine publishes its name in a record, which is
// valid only if that machine wrote it, so no machine can rename another. Names need not be unique: they are only used
// for display and to resolve user input. An exchange publishes this machine's name and reads all the others. Storage
// machines publish in the vault, the separate instance of records that they take part in.

import { toString as bytesToString } from 'uint8arrays/to-string'
import { backOffMs } from '../../base/backoff.ts'
import { Lru } from '../../base/lru.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../base/worker.ts'
import type { Records } from '../../content/records/records.ts'
import type { Found } from '../../content/records/types.ts'
import { acceptPartial, pagesBelow } from '../../core/inconclusive.ts'
import { basicMachineName } from '../../core/input/names.ts'
import { limits } from '../../core/limits.ts'
import { surveyRestMs } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Table } from '../../core/ports.ts'
import type { Rights } from '../../core/rights.ts'
import { counted } from '../../core/units.ts'
import type { Members } from '../../network/members/members.ts'
import { isMachineName } from '../home/config.ts'
import { nodeTimes } from './limits.ts'
import { changesToStore, storedNames } from './machine-name-table.ts'

export interface MachinesDeps {
  members: Pick<Members, 'self' | 'standing' | 'members' | 'onChange'>
  records: Pick<Records, 'get' | 'put' | 'list' | 'watch'>
  /** A storage machine can write records only in the vault. */
  vault?: () => { records: MachinesDeps['records'] } | undefined
  ledger?: Pick<Rights, 'roleOf'>
  /** Caches the names, so that they are known while the owners of their records are offline. */
  table: Table
}

export const machinePrefix = 'machine/'
/**
 * A machine's main record has its basic name, without punctuation, and a second record, whose key ends in this suffix,
 * has the full name.
 */
const fullSuffix = '/full'

const machinesMax = limits.membersMax + limits.forgottenMax

export type MachineNames = ReadonlyMap<PeerId, string>

export class MachineNameSync extends WakeableWorker {
  readonly name = 'names of machines'
  /** All known names, including those of machines that are offline or have left. */
  readonly names: MachineNames
  readonly #deps: MachinesDeps
  #ownName: string
  readonly #names: Map<PeerId, string>
  /** The content of each machine's two records, which arrive in any order. */
  readonly #spellings = new Lru<PeerId, { basic?: string; full?: string }>(machinesMax)
  readonly #stops: (() => void)[]
  #stopWatchingVault: (() => void) | undefined
  /** How many exchanges in a row have left a name missing. */
  #incompleteExchanges = 0
  /** True if a name has arrived since the last step. */
  #hasNewName = false
  /** Counts the events that call for an exchange: the start, renames and new members. */
  #exchangeRequests = 1
  /** The value that `#exchangeRequests` had when the last completed exchange began. */
  #handledRequests = 0

  constructor(deps: MachinesDeps, { name }: { name: string }) {
    super()
    this.#deps = deps
    this.#ownName = name
    this.#names = new Map([...storedNames(deps.table), [deps.members.self, name]])
    this.names = this.#names

    this.#stops = [
      deps.records.watch(machinePrefix, (found) => this.#learn(found)),
      deps.members.onChange(({ view: hasMemberListChanged }) => {
        if (hasMemberListChanged) this.#onMembersChanged()
      }),
    ]
  }

  /** Renames this machine. The next step publishes the name. */
  rename(name: string): void {
    this.#ownName = name
    this.#names.set(this.#deps.members.self, name)
    this.#exchangeRequests++
    this.wake()
  }

  /** The shortest pause between steps. In a large cluster, it keeps many joins from causing an exchange each. */
  restMs(): number {
    return this.#knowsAllNames() ? 0 : surveyRestMs(this.#deps.members.members())
  }

  status(): string {
    const others = counted(this.#names.size - 1, 'other is', 'others are')
    return `this machine is called ${this.#ownName}; ${others} known by name`
  }

  /** Publishes this machine's name and reads the names of the others. */
  async step(signal: AbortSignal): Promise<StepResult> {
    const { members } = this.#deps
    if (members.standing !== 'member') return { next: 'later', delayMs: nodeTimes.machineNamesMostMs }

    // A step that was woken only by a new name just stores that name.
    const isExchangeRequested = this.#handledRequests !== this.#exchangeRequests
    const isOnlyForNewName = this.#hasNewName && !isExchangeRequested
    const needsExchange = !isOnlyForNewName
    this.#hasNewName = false

    await this.#store()
    if (needsExchange) await this.#exchange(signal)

    return this.#scheduleNextStep({ hasExchanged: needsExchange })
  }

  #scheduleNextStep({ hasExchanged }: { hasExchanged: boolean }): StepResult {
    const backOff = { firstMs: nodeTimes.machineNamesFirstMs, mostMs: nodeTimes.machineNamesMostMs }
    if (this.#knowsAllNames()) {
      this.#incompleteExchanges = 0
      return whileActive(backOff.mostMs)
    }

    // Back off while a name is missing: a new member publishes its name soon, unless it has been switched off.
    if (hasExchanged) this.#incompleteExchanges++
    return { next: 'later', delayMs: backOffMs(this.#incompleteExchanges, backOff) }
  }

  async #exchange(signal: AbortSignal): Promise<void> {
    const requestsAtStart = this.#exchangeRequests
    const { own, vault } = this.#records()

    if (own) await this.#publishName(own, signal)
    await this.refresh(signal)
    if (vault) this.#stopWatchingVault ??= vault.watch(machinePrefix, (found) => this.#learn(found))

    await this.#store()
    this.#handledRequests = requestsAtStart
  }

  /** Reads the names from all members. Returns the members that did not answer. */
  async refresh(signal?: AbortSignal): Promise<PeerId[]> {
    const { own, vault } = this.#records()
    const instances = new Set([own, vault].filter((records) => records !== undefined))
    const unreached: PeerId[] = []

    for (const records of instances) {
      for await (const read of pagesBelow(records, machinePrefix, { signal })) {
        const page = acceptPartial(read)
        for (const found of page.entries) this.#learn(found)
        unreached.push(...page.unreached)
      }
    }

    return unreached
  }

  /** The record instances that hold names. `own` is the one to which this machine writes its name. */
  #records(): Record<'own' | 'vault', MachinesDeps['records'] | undefined> {
    const { members, ledger, records } = this.#deps
    const isStorage = (peer: PeerId): boolean => ledger?.roleOf(peer) === 'storage'

    const hasStorageMachine = members.members().some(({ peer }) => isStorage(peer))
    const vault = hasStorageMachine ? this.#deps.vault?.()?.records : undefined

    return { own: isStorage(members.self) ? vault : records, vault }
  }

  [Symbol.dispose](): void {
    for (const stop of this.#stops) stop()
    this.#stopWatchingVault?.()
  }

  // Reads the names again if one is missing after the members have changed. `watch` is not enough, because a new
  // member's name may be stored only on other machines.
  #onMembersChanged(): void {
    if (this.#knowsAllNames()) return

    this.#incompleteExchanges = 0
    this.#exchangeRequests++
    this.wake()
  }

  #knowsAllNames(): boolean {
    const { members, ledger } = this.#deps
    // A storage machine cannot read the names of admins and members, so it is done once it watches the vault.
    const isWatchingVault = this.#stopWatchingVault !== undefined
    if (ledger?.roleOf(members.self) === 'storage') return isWatchingVault

    return members.members().every(({ peer, state }) => state === 'left' || this.#names.has(peer))
  }

  async #publishName(records: MachinesDeps['records'], signal: AbortSignal): Promise<void> {
    const full = this.#ownName
    const basic = basicMachineName(full)
    const basicKey = machinePrefix + this.#deps.members.self
    const wantedRecords = [
      { key: basicKey + fullSuffix, name: full, isOptional: full === basic },
      { key: basicKey, name: basic, isOptional: false },
    ]

    for (const { key, name, isOptional } of wantedRecords) {
      // A full name that equals the basic one needs no record, but an existing record must be updated.
      const found = acceptPartial(await records.get(key, { signal }))
      if (isOptional && found.siblings.length === 0) continue

      const isCurrent = found.siblings.length === 1 && nameIn(found)?.name === name
      if (!isCurrent) await records.put(key, Buffer.from(name), { signal, context: found.context })
    }
  }

  #learn(found: Pick<Found, 'key' | 'siblings'>): void {
    const published = nameIn(found)
    if (!published) return

    const { peer } = published
    const name = this.#bestName(peer, found.key, published.name)
    if (!name || peer === this.#deps.members.self) return
    if (!this.#names.has(peer) && this.#names.size >= machinesMax) return

    // A forgotten machine that rejoins has the same name under a new ID. The ID that is a member keeps the name.
    const namesakes = this.#othersCalled(name, peer)
    if (namesakes.length > 0 && !this.#isMember(peer)) return

    this.#forgetNonMembers(namesakes)
    this.#setName(peer, name)
  }

  #othersCalled(name: string, peer: PeerId): PeerId[] {
    return [...this.#names.keys()].filter((other) => other !== peer && this.#names.get(other) === name)
  }

  #forgetNonMembers(peers: readonly PeerId[]): void {
    for (const peer of peers) {
      if (!this.#isMember(peer)) this.#names.delete(peer)
    }
  }

  #setName(peer: PeerId, name: string): void {
    if (this.#names.get(peer) === name) return

    this.#names.set(peer, name)
    this.#hasNewName = true
    this.wake()
  }

  async #store(): Promise<void> {
    const { table } = this.#deps
    const changes = changesToStore(table, this.#names)
    if (changes.length > 0) await table.write(changes)
  }

  /**
   * Remembers the basic or full name from one record, and returns the name to show. That is the full name if it matches
   * the basic one. Otherwise the full name is missing or stale, and the basic one is shown.
   */
  #bestName(peer: PeerId, key: string, spelling: string): string | undefined {
    const kind = key.endsWith(fullSuffix) ? 'full' : 'basic'
    const spellings = { ...this.#spellings.get(peer), [kind]: spelling }
    this.#spellings.set(peer, spellings)

    const { full, basic } = spellings
    return full && basicMachineName(full) === basic ? full : basic
  }

  #isMember(peer: PeerId): boolean {
    return this.#deps.members.members().some((member) => member.peer === peer && member.state !== 'left')
  }
}

/** The machine and the name in a record; undefined if another machine wrote it. */
function nameIn({ key, siblings }: Pick<Found, 'key' | 'siblings'>): { peer: PeerId; name: string } | undefined {
  const peer = key.slice(machinePrefix.length).replace(fullSuffix, '') as PeerId
  const own = siblings.find(({ author, value }) => author === peer && value !== undefined)
  if (!own) return undefined

  const name = bytesToString(own.value!)
  return isMachineName(name) ? { peer, name } : undefined
}
