// What status and alerts say about recovery kits, the printed pages that restore private folders. A kit that waits for
// a confirmation is a problem. Making, confirming or revoking one is an event, since a thief may have done it. The
// texts name no folder. A kit's sponsors are the machines that made or confirmed it.
import * as commands from '../../../advice/commands.ts'
import type { PeerId } from '../../../core/peer.ts'
import { may } from '../../../core/rights.ts'
import { kitIdOf } from '../../../network/rights/kits.ts'
import { awaitedHere, goneFrom } from '../../node/kits.ts'
import type { Online } from '../../node/online.ts'
import type { Problem } from './problem.ts'

/** One problem for each kit that needs a new confirmation for some folder that this machine reads. */
export function kitProblems({ components, machines }: Online): Problem[] {
  const waiting = [...components.ledger.state.kits].filter(([, kit]) => awaitedHere(components, kit).length > 0)

  return waiting.map(([statementId, { sponsors }]) => {
    const id = kitIdOf(statementId)
    const lastSponsor = sponsors.at(-1)!

    return {
      id: `kit/${id}`,
      kind: 'kit',
      what: `the recovery kit ${id} gets no new keys for private folders, since ${machines.names.get(lastSponsor) ?? lastSponsor}, which made or confirmed the kit, has lost its access`,
      mend: `if you have that kit and nobody else does, run '${commands.kitConfirm(id)}', which lets the kit open every private folder of this machine; otherwise run '${commands.kitRevoke(id)}'`,
    }
  })
}

interface KitEvent {
  /** The ID of the ledger statement. */
  id: string
  author: PeerId
  kind: keyof typeof verbs
  /** The ID of the statement that created the kit. */
  kit: string
}

const verbs = { kit: 'made', confirm: 'confirmed', revoke: 'revoked' }

/**
 * One event for each time that a kit was made, confirmed or revoked, the oldest first.
 * `isLast`: the event is the latest for its kit, and is not the creation of a kit on this machine. `status` shows only
 * those events.
 */
export function kitEvents({ components, machines }: Online): (Problem & { isLast: boolean })[] {
  const { ledger, members } = components
  if (ledger.state.kits.size === 0) return []

  const events: KitEvent[] = []
  for (const { id, author, content } of ledger.all()) {
    if (content.kind === 'kit') events.push({ id, author, kind: 'kit', kit: id })
    if (content.kind === 'confirm' || content.kind === 'revoke')
      events.push({ id, author, kind: content.kind, kit: content.kit })
  }

  return events.map((event, index) => {
    const { id, author, kind, kit } = event
    const isOwnCreation = author === members.self && kind === 'kit'
    const isLatestOfKit = events.findLastIndex((other) => other.kit === kit) === index

    return {
      id: `kit/${id}`,
      kind: 'kit',
      peer: author,
      what: `the recovery kit ${kitIdOf(kit)} was ${verbs[kind]} on ${machines.names.get(author) ?? author}`,
      mend: adviceFor(event, components),
      isLast: isLatestOfKit && !isOwnCreation,
    }
  })
}

function adviceFor({ author, kind, kit }: KitEvent, components: Online['components']): string {
  const { ledger, members } = components
  const isOwn = author === members.self
  if (isOwn && kind === 'kit') return unlessExpected(`see '${commands.kitLs()}'`)

  // Only admins may replace the secret, so this asks whether this machine is an admin.
  const canAct = isOwn || may(ledger, members.self, 'replaceSecret')
  if (!canAct) return 'if that is unexpected, tell an admin of the cluster'

  const isRevoked = ledger.state.kits.get(kit)?.isRevoked
  const command = isRevoked ? commands.kitCreate() : commands.kitRevoke(kitIdOf(kit))

  const hasLeftCluster = goneFrom(components)
  const isByOtherMember = !isOwn && ledger.roleOf(author) !== undefined && !hasLeftCluster(author)
  if (isByOtherMember) return unlessExpected(`run '${command}', and treat that machine as stolen`)
  return unlessExpected(`run '${command}'`)
}

function unlessExpected(advice: string): string {
  return `no action is needed if you expected that; otherwise ${advice}`
}
