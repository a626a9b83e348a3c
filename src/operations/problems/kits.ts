// What status and alerts say about recovery kits. A kit that waits for a confirmation is a problem; making, confirming or revoking
// one is an event, since a thief may have done it. Neither names a folder.
import { awaitedHere } from '../../node/kits.ts'
import type { Online } from '../../node/online.ts'
import { kitIdOf } from '../../rights/kits.ts'
import type { Problem } from './problem.ts'

/** One for each kit that this machine can confirm. */
export function kitProblems({ components, machines }: Online): Problem[] {
  const waiting = [...components.ledger.state.kits].filter(([, kit]) => awaitedHere(components, kit).length > 0)
  return waiting.map(([statement, { sponsors }]) => {
    const [id, last] = [kitIdOf(statement), sponsors.at(-1)!]
    return {
      ...{ id: `kit/${id}`, kind: 'kit' },
      what: `the recovery kit ${id} gets no new keys, since ${machines.names.get(last) ?? last} has lost its access`,
      mend: `if you have that kit and nobody else does, run 'potluck kit confirm ${id}', which lets it open every private folder of this machine; otherwise run 'potluck kit revoke ${id}'`,
    }
  })
}

/** One for each time that a kit was made, confirmed or revoked, the oldest first. */
export function kitEvents({ components: { ledger }, machines }: Online): Problem[] {
  if (ledger.state.kits.size === 0) return []
  return ledger.all().flatMap(({ id: statement, author, content }): Problem[] => {
    if (content.kind !== 'kit' && content.kind !== 'confirm' && content.kind !== 'revoke') return []
    const id = kitIdOf(content.kind === 'kit' ? statement : content.kit)
    const verb = { kit: 'made', confirm: 'confirmed', revoke: 'revoked' }[content.kind]
    const steps = content.kind === 'revoke' ? "'potluck kit create'" : `'potluck kit revoke ${id}'`
    return [
      {
        ...{ id: `kit/${statement}`, kind: 'kit', peer: author },
        what: `the recovery kit ${id} was ${verb} on ${machines.names.get(author) ?? author}`,
        mend: `if you do not know why, exclude that machine with 'potluck rotate --exclude' and run ${steps}`,
      },
    ]
  })
}
