// Finds lapses: an only off-site copy that has ended without an admin's request, access keys that have stopped working,
// and missing or outdated recovery kits. The current state of a cluster does not show that it once had a second zone,
// so each machine stores which machines kept the off-site copies (the keepers).

import * as commands from '../../../advice/commands.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise } from '../../../base/suggestions.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import { count, list, message, peerId, row } from '../../../core/shapes.ts'
import { decoded } from '../../../folders/registry/definitions.ts'
import type { EndedKey } from '../../access-keys/record.ts'
import type { Finding, Lapse } from '../../findings/causes.ts'
import { NodeError } from '../../home/errors.ts'
import { paperFindings } from '../../kits/paper-findings.ts'
import type { Online } from '../../node/online.ts'
import { lapseId } from '../findings/remedies.ts'
import { refuseStored, words } from './formats.ts'
import { type Keeper, keepersAfter } from './off-site-keepers.ts'
import { StoredRow } from './stored.ts'

export type LapsesDeps = ConstructorParameters<typeof StoredRow>[0] & {
  endedKeys: (options: Abortable) => Promise<EndedKey[]>
}

const keeperShape = row('keeper', { peer: peerId, name: words, site: words, incarnation: count('incarnation') })
const keeperListCodec = message(list('keepers', keeperShape, limits.membersMax), { refuse: refuseStored })
/**
 * A dismissal record holds an incarnation, the counter that a member raises whenever it changes its description. A
 * dismissal with the value 8 hides the alert for a keeper that last offered space at 7. If that keeper offers space
 * again at 9 and then stops, it is reported again.
 */
const incarnationCodec = message(count('incarnation'), { refuse: refuseStored })
const dismissalKey = (peer: PeerId): string => `dismissed/${lapseId(peer)}`

export class Lapses {
  readonly #deps: LapsesDeps
  readonly #row: StoredRow<readonly Keeper[]>
  /** The machines that keep the off-site copy, or that kept it last. */
  #keepers: readonly Keeper[]
  /** True if there is no second zone any more. */
  #hasEnded = false

  constructor(deps: LapsesDeps) {
    this.#deps = deps
    this.#row = new StoredRow(deps, 'keepers', keeperListCodec)
    this.#keepers = this.#row.read() ?? []
  }

  /** Called when the members change. True if the off-site copy has ended or returned as a result. */
  observe({ components: { members, ledger, circles }, machines }: Online): boolean {
    if (members.standing !== 'member' || ledger.roleOf(members.self) === 'storage') return false

    // The vault stores the private folders. Unlike `members`, its member list includes storage machines.
    const vaultMembers = circles.vault.membership.view().members.map((member) => ({
      ...member,
      name: machines.names.get(member.peer) ?? member.peer,
      incarnation: members.member(member.peer)?.incarnation ?? 0,
    }))
    const isGuest = (peer: PeerId): boolean => isOtherNonAdmin({ members, ledger }, peer)
    const hasPrivateFolders = ledger.state.folders.size > 0
    const { keepers, hasEnded } = keepersAfter(this.#keepers, { members: vaultMembers, isGuest, hasPrivateFolders })

    const isChanged = hasEnded !== this.#hasEnded
    this.#hasEnded = hasEnded
    void this.#remember(keepers)
    return isChanged
  }

  async find(online: Online, options: Abortable): Promise<Finding[]> {
    const { members, ledger } = online.components
    if (members.standing !== 'member') return []
    const role = ledger.roleOf(members.self) ?? 'storage'
    if (role === 'storage') return []

    this.observe(online)
    for (const keeper of this.#formerKeepers) {
      if (await isDismissed(online, keeper, options)) await this.#forget(keeper.peer)
    }

    const lapses = this.#formerKeepers.map(
      (keeper): Finding => ({ cause: 'offSiteEnded', lapse: lapseOf(online, keeper) }),
    )
    const endedKeys = await this.#deps.endedKeys(options)
    const keyFindings = endedKeys.map((key): Finding => ({ cause: 'keyEnded', key }))
    const kitFindings = await paperFindings(online, options)
    return [...lapses, ...keyFindings, ...kitFindings]
  }

  /** The machines whose off-site copy has ended. */
  get #formerKeepers(): readonly Keeper[] {
    return this.#hasEnded ? this.#keepers : []
  }

  /**
   * Dismisses the problem of an ended off-site copy on all machines. Throws REQUEST_INVALID for any other `id`, and
   * also throws if the dismissal cannot be written.
   */
  async dismiss(online: Online, id: string, options: Abortable): Promise<void> {
    const { members, records } = online.components
    this.observe(online)

    const formerKeeper = this.#formerKeepers.find(({ peer }) => lapseId(peer) === id)
    if (!formerKeeper)
      throw new NodeError(
        'REQUEST_INVALID',
        advise`only an alert about a lost off-site copy can be dismissed, and there is none with this ID; '${commands.status()}' says how to fix each problem`,
      )

    // A dismissal covers only offers of space with a lower incarnation, so it must exceed that of the last offer.
    const currentIncarnation = members.member(formerKeeper.peer)?.incarnation ?? 0
    const incarnation = Math.max(formerKeeper.incarnation + 1, currentIncarnation)
    await records.put(dismissalKey(formerKeeper.peer), incarnationCodec.encode(incarnation), options)
    await this.#forget(formerKeeper.peer)
  }

  #forget(gone: PeerId): Promise<void> {
    return this.#remember(this.#keepers.filter(({ peer }) => peer !== gone))
  }

  async #remember(next: readonly Keeper[]): Promise<void> {
    if (JSON.stringify(next) === JSON.stringify(this.#keepers)) return
    this.#keepers = next
    await this.#row.write(next)
  }
}

/**
 * True for another machine that is no admin, and that no admin has removed. Only those count as keepers: if an admin
 * stops keeping copies or removes a keeper, that is on purpose and needs no alert.
 */
function isOtherNonAdmin({ members, ledger }: Pick<Online['components'], 'members' | 'ledger'>, peer: PeerId): boolean {
  if (peer === members.self || members.isForgotten(peer)) return false

  const standing = ledger.standingOf(peer)
  return standing === 'member' || standing === 'storage' || standing === 'left'
}

/** True if an admin has dismissed the alert since the keeper last offered space. False if the record cannot be read. */
async function isDismissed(
  { components }: Online,
  { peer, incarnation }: Keeper,
  options: Abortable,
): Promise<boolean> {
  const ignoreUnlessAborted = () => options.signal?.throwIfAborted()
  const found = await components.records.get(dismissalKey(peer), options).catch(ignoreUnlessAborted)
  const siblings = acceptPartial(found)?.siblings ?? []

  for (const { author, atMs, value } of siblings) {
    if (!components.ledger.wasAdmin(author, atMs) || !value) continue

    // `decoded` returns an empty list for a malformed value.
    const [dismissedIncarnation] = decoded(incarnationCodec, value)
    if (dismissedIncarnation !== undefined && dismissedIncarnation > incarnation) return true
  }
  return false
}

function lapseOf({ components }: Online, { peer, name, site }: Keeper): Lapse {
  const member = components.members.member(peer)
  if (member?.state !== 'joined') return { peer, name, site, how: 'left' }

  return { peer, name, site, how: member.capacity === 0 ? 'noSpace' : 'moved' }
}
