// Says on which machines a folder's groups should be stored, and ranks the machines that sync the folder. The machine
// of rank 0, the *keeper*, maintains the settings that all groups of the folder share.
import type { PeerId } from '../../../core/peer.ts'
import type { Keeps, OpaqueState, ReplicatedFolder } from '../folder-set.ts'
import type { FolderDeps } from '../locks/announcer.ts'
import type { GroupPin, Pin } from '../pin.ts'
import type { LiveSet } from './live-set.ts'
import { type Role as HolderRole, roleChange, withPlacement } from './placement.ts'
import { type Placement, sortedPeers } from './record.ts'
import type { UpkeepScheduler } from './upkeep-scheduler.ts'

/** Whether groups are placed on a machine, by how much of the folder it stores anyway. */
const holderRoles: Record<Keeps, HolderRole> = { all: 'preferred', files: 'excluded', nothing: 'ordinary' }

/** The folder size in an index group's record is updated once the folder has grown by this factor plus one group. */
const growthFactor = 1.25

export class FolderPlacement {
  readonly #folder: ReplicatedFolder
  readonly #deps: FolderDeps
  readonly #set: LiveSet
  readonly #upkeep: UpkeepScheduler

  constructor(folder: ReplicatedFolder, deps: FolderDeps, set: LiveSet, upkeep: UpkeepScheduler) {
    this.#folder = folder
    this.#deps = deps
    this.#set = set
    this.#upkeep = upkeep
  }

  /** Chooses the machines for a new group. `holding`: those that hold some of the folder already. */
  async forNewGroup(holding: ReadonlySet<PeerId>, signal: AbortSignal): Promise<Placement> {
    const { options, others, state } = this.#folder
    const { membership, groups, hooks } = this.#deps

    const machines = [{ peer: membership.self, keeps: state.roots.keeps }, ...others]
    const withRole = (role: HolderRole): PeerId[] => {
      const matching = machines.filter(({ keeps = 'all' }) => holderRoles[keeps] === role)
      return sortedPeers(matching.map(({ peer }) => peer))
    }
    const preferred = withRole('preferred')
    const excluded = withRole('excluded')

    const setBytes = sizeOf(state.state)
    const holders = holding.size > 0 ? holding : await this.#upkeep.legacyHolders(signal)
    const otherCopies = Math.max(0, hooks.copies() - preferred.length)
    const content = { setBytes, copies: otherCopies, holding: new Set(holders) }
    const places = await groups.places({ ...content, except: [...preferred, ...excluded] }, { signal })

    // `stamp` counts the changes of a placement.
    return { stamp: 0, series: options.id, setBytes, ...places, preferred, excluded, copies: hooks.copies() }
  }

  /**
   * Updates the groups' placement. Each machine sets its own role. The machine of rank 0 also sets the number of
   * copies, and the folder size that determines whether index groups get extra copies.
   */
  async align(signal: AbortSignal): Promise<void> {
    const { membership, groups, hooks } = this.#deps
    const { roots, state } = this.#folder.state
    const isKeeper = this.rank() === 0 && this.#folder.access === 'write'
    const setBytes = sizeOf(state)

    const change = (pin: GroupPin): GroupPin => {
      const { kind, placement } = pin.group
      const hasGrown = kind === 'index' && setBytes > growthFactor * placement.setBytes + groups.bytesMax

      const role = roleChange(placement, membership.self, holderRoles[roots.keeps])
      if (!isKeeper) return withPlacement(pin, role)

      return withPlacement(pin, { ...role, copies: hooks.copies(), ...(hasGrown && { setBytes }) })
    }

    for (const [key, known] of [...this.#set.records]) {
      const isUpToDate = change(known) === known
      if (isUpToDate) continue

      const changeStored = (stored: Pin | undefined): GroupPin => change((stored as GroupPin | undefined) ?? known)
      const pin = await groups.update(key, changeStored, { signal })
      if (pin) this.#set.note(key, pin as GroupPin)
    }
  }

  /** This machine's position among the online machines that sync the folder. Those that store all of it come first. */
  rank(): number {
    const { membership, presence } = this.#deps
    const sortKeyOf = (peer: PeerId, keeps: Keeps = 'all'): string => (keeps === 'all' ? `0 ${peer}` : `1 ${peer}`)
    const ownKey = sortKeyOf(membership.self, this.#folder.state.roots.keeps)

    // `keeps` is absent if a machine's potluck predates groups. `grouped` is null if it has no state of a private
    // folder in groups yet.
    const working = this.#folder.others.filter(({ peer, keeps, trouble, grouped }) => {
      const canGroup = keeps !== undefined && grouped !== null
      return canGroup && !trouble && presence.awayMs(peer) === 0
    })
    return working.filter(({ peer, keeps }) => sortKeyOf(peer, keeps) < ownKey).length
  }
}

const sizeOf = ({ top, bucket }: OpaqueState): number => Math.max(top?.bytes ?? 0, bucket?.bytes ?? 0)
