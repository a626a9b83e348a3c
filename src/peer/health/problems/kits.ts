// What status and alerts say about recovery kits. A kit that waits for a confirmation is a problem; making, confirming or revoking
// one is an event, since a thief may have done it. The texts name no folder.
import * as commands from '../../../advice/commands.ts'
import { may } from '../../../core/rights.ts'
import { kitIdOf } from '../../../network/rights/kits.ts'
import { awaitedHere, goneFrom } from '../../node/kits.ts'
import type { Online } from '../../node/online.ts'
import type { Problem } from './problem.ts'

/** One problem for each kit that awaits this machine's confirmation. */
export function kitProblems({ components, machines }: Online): Problem[] {
  const waiting = [...components.ledger.state.kits].filter(([, kit]) => awaitedHere(components, kit).length > 0)
  return waiting.map(([statement, { sponsors }]) => {
    const id = kitIdOf(statement)
    const last = sponsors.at(-1)!
    return {
      id: `kit/${id}`,
      kind: 'kit',
      what: `the recovery kit ${id} gets no new keys for private folders, since ${machines.names.get(last) ?? last}, which made or confirmed the kit, has lost its access`,
      mend: `if you have that kit and nobody else does, run '${commands.kitConfirm(id)}', which lets the kit open every private folder of this machine; otherwise run '${commands.kitRevoke(id)}'`,
    }
  })
}

/**
 * One event for each time that a kit was made, confirmed or revoked, the oldest first.
 * `isLast`: the event is the latest for its kit, and is not the creation of a kit on this machine. `status` shows only
 * those events.
 */
export function kitEvents({ components, machines }: Online): (Problem & { isLast: boolean })[] {
  const { ledger, members } = components
  if (ledger.state.kits.size === 0) return []
  const events = ledger.all().flatMap(({ id, author, content }) => {
    if (content.kind !== 'kit' && content.kind !== 'confirm' && content.kind !== 'revoke') return []
    return [{ id, author, kind: content.kind, kit: content.kind === 'kit' ? id : content.kit }]
  })
  return events.map(({ id, author, kind, kit }, at) => {
    const verb = { kit: 'made', confirm: 'confirmed', revoke: 'revoked' }[kind]
    const isOther = author !== members.self && ledger.roleOf(author) !== undefined && !goneFrom(components)(author)
    const run = ledger.state.kits.get(kit)?.isRevoked ? commands.kitCreate() : commands.kitRevoke(kitIdOf(kit))
    const isOwnKit = author === members.self && kind === 'kit'
    const remedy = isOwnKit
      ? `see '${commands.kitLs()}'`
      : `run '${run}'${isOther ? ', and treat that machine as stolen' : ''}`
    return {
      id: `kit/${id}`,
      kind: 'kit',
      peer: author,
      what: `the recovery kit ${kitIdOf(kit)} was ${verb} on ${machines.names.get(author) ?? author}`,
      mend:
        author !== members.self && !may(ledger, members.self, 'replaceSecret')
          ? 'if that is unexpected, tell an admin of the cluster'
          : `no action is needed if you expected that; otherwise ${remedy}`,
      isLast: !isOwnKit && events.findLastIndex((other) => other.kit === kit) === at,
    }
  })
}
