// A circle is a filtered view of the cluster's members, and there are two. Admins and members keep the readable records
// and pins; all machines keep the vault, which holds the encrypted groups of private folders. Each component sees only
// the members of its circle, so it avoids storage machines without having to know about roles.

import { Listeners } from '../../base/listeners.ts'
import type { Log } from '../../base/log.ts'
import { viewOf } from '../../content/placement/ring.ts'
import { type Member, type View, viewKey } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import type { Rights } from '../../core/rights.ts'
import type { Members } from '../../network/members/members.ts'
import type { Ledger } from '../../network/rights/ledger.ts'
import { wasOnlyStorage } from '../../network/rights/state.ts'
import type { LedgerSync } from '../../network/rights/sync.ts'

type Load = Pick<Members, 'overloadMs' | 'isBehindOnConnections'>

interface CirclesDeps {
  members: Membership & Pick<Members, 'noteUnanswered' | 'claims'> & Load
  ledger: Ledger
  sync: Pick<LedgerSync, 'isOutdated'>
  log: Log
}

export function openCircles(deps: CirclesDeps): Record<'readable' | 'vault', Circle> & Disposable {
  const { members, ledger, sync } = deps
  const isBlind = (peer: PeerId): boolean => ledger.roleOf(peer) === 'storage'
  const isReadable = (peer: PeerId): boolean => !isBlind(peer) && !isBlind(members.self)
  // Only a machine that has always been a storage machine is an outsider. One that had another role may have voted or
  // staged commits, so it is treated as a forgotten member instead.
  const isOutsider = (peer: PeerId): boolean => !isBlind(members.self) && wasOnlyStorage(ledger.state, peer)
  const readable = new Circle(
    deps,
    isReadable,
    (member) => (isBlind(member.peer) ? { ...member, capacity: 0 } : member),
    isOutsider,
  )
  // Treat a member that runs an earlier release as dead. Otherwise it would be chosen to coordinate the vault's groups,
  // which it cannot do.
  const vault = new Circle(
    deps,
    () => true,
    (member) => (sync.isOutdated(member.peer) ? { ...member, liveness: 'dead' } : member),
  )
  const refresh = (): void => {
    for (const circle of [readable, vault]) circle.refresh()
  }
  return { readable, vault, [Symbol.dispose]: members.onChange(refresh) }
}

export class Circle {
  readonly membership: Membership
  readonly rights: Rights
  /** False for a peer with which this machine must not speak the circle's protocols. */
  readonly includes: (peer: PeerId) => boolean
  readonly noteUnanswered = (peer: PeerId): void => this.#deps.members.noteUnanswered(peer)
  readonly load: Load
  readonly #deps: CirclesDeps
  readonly #adjust: (member: Member) => Member
  readonly #listeners: Listeners<{ view: boolean }>
  #view: { of: View; state: Ledger['state']; view: View } | undefined
  #toldKey: string

  /**
   * `isOutsider` is true for a peer that has never been in the circle. Its claim is hidden too, because a claim without
   * a matching member would be taken for a lost member.
   */
  constructor(
    deps: CirclesDeps,
    includes: (peer: PeerId) => boolean,
    adjust: (member: Member) => Member,
    isOutsider?: (peer: PeerId) => boolean,
  ) {
    const { members, ledger, log } = deps
    this.#deps = deps
    this.load = members
    this.includes = includes
    this.#adjust = adjust
    this.#listeners = new Listeners(log, 'members')
    const isListed = (peer: PeerId): boolean => peer === members.self || includes(peer)
    const member = (peer: PeerId): Member | undefined => {
      const found = isListed(peer) ? members.member(peer) : undefined
      return found && adjust(found)
    }
    this.membership = {
      self: members.self,
      members: () =>
        ledger.isEmpty
          ? members.members()
          : members.members().flatMap((one) => (isListed(one.peer) ? adjust(one) : [])),
      member,
      view: () => this.#currentView(),
      proven: (peer) => members.proven(peer) && includes(peer),
      claims: () => members.claims(ledger.hasRoles ? isOutsider : undefined),
      learn: (claims) => members.learn(claims),
      onChange: (listener) => this.#listeners.add(listener),
    }
    this.rights = {
      get hasRoles() {
        return ledger.hasRoles
      },
      get isRestricted() {
        return ledger.admitted().some((peer) => isListed(peer) && ledger.roleOf(peer) !== 'admin')
      },
      roleOf: (peer) => ledger.roleOf(peer),
      wasAdmin: (peer, atMs) => ledger.wasAdmin(peer, atMs),
      onChange: (listener) => ledger.onChange(listener),
    }
    this.#toldKey = viewKey(this.#currentView())
  }

  /** Notifies the listeners. Call it when something that the circle depends on has changed. */
  refresh(): void {
    const key = viewKey(this.#currentView())
    const view = key !== this.#toldKey
    this.#toldKey = key
    this.#listeners.emit({ view })
  }

  /** Returns the same object for as long as the view is unchanged. */
  #currentView(): View {
    const { members, ledger } = this.#deps
    const all = members.view()
    const { state } = ledger
    if (!ledger.hasRoles) return all
    if (this.#view?.of !== all || this.#view.state !== state) {
      const listed = all.members.filter(({ peer }) => peer === members.self || this.includes(peer))
      const view = viewOf(
        listed.map((one) => ({
          ...one,
          capacity: this.#adjust(members.member(one.peer)!).capacity,
          ...(ledger.roleOf(one.peer) === 'storage' && { isStorage: true }),
        })),
      )
      const before = this.#view?.view
      this.#view = { of: all, state, view: before && viewKey(view) === viewKey(before) ? before : view }
    }
    return this.#view.view
  }
}
