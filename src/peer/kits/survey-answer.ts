// Reads one holder's answer to a survey (survey.ts): first its ledger, the signed history of roles and keys, and then
// what it has of each folder.
import * as recoveryAdvice from '../../advice/recovery.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { advise } from '../../base/suggestions.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Signer } from '../../core/ports.ts'
import { FoldersError, invalid } from '../../folders/errors.ts'
import type { KitKey } from '../../folders/private/kit-key.ts'
import type { NextFrame, RecoveryFrame } from '../../folders/private/recovery-stream.ts'
import { NetError } from '../../network/p2p/errors.ts'
import { kitIdOf } from '../../network/rights/kits.ts'
import { ledgerLimits } from '../../network/rights/limits.ts'
import { Graph } from '../../network/rights/resolve.ts'
import type { Kit, State } from '../../network/rights/state.ts'
import { decodeStatement, isSigned, type Statement } from '../../network/rights/statement.ts'

/** What one holder says about one folder. `frames`: its records and heads. */
export type Holding = Extract<RecoveryFrame, { kind: 'holding' }> & { frames: RecoveryFrame[] }

export interface Answer {
  address: string
  peer: PeerId
  statements: Statement[]
  folders: Map<string, Holding>
}

export class RevokedError extends FoldersError {
  constructor() {
    super(
      'RECOVERY_REFUSED',
      advise`this kit was revoked; use a newer kit, or the recovery key of a folder. ${recoveryAdvice.rescueLocked}`,
    )
  }
}

export const foreignText = 'that machine does not know this kit'

export function kitIn({ kits }: State, { id }: KitKey): Kit | undefined {
  return kits.entries().find(([statement]) => kitIdOf(statement) === id)?.[1]
}

export async function readAnswer(
  next: NextFrame,
  holder: Pick<Answer, 'address' | 'peer'>,
  { signer }: { signer: Pick<Signer, 'verify'> },
  key: KitKey,
): Promise<Answer> {
  const graph = new Graph()
  const folders = new Map<string, Holding>()
  // The records and heads of a folder arrive first. The `holding` frame that follows says which folder they belong to.
  let pendingFrames: RecoveryFrame[] = []

  // A holder sends its ledger first, and closes the stream if it cannot read the records that list the folders. So if
  // the stream fails after the ledger has shown this kit, report that likely cause, unless it was a timeout.
  const throwWithCause = (error: unknown): never => {
    if (codeOf(error) === 'TIMED_OUT' || !kitIn(graph.state, key)) throw error
    const why = `that machine knows this kit, but did not list its folders (${sentenceOf(error)}); a machine that offers no storage space cannot list them`
    throw new NetError('DIAL_FAILED', why, { retryable: true })
  }

  let frame = await next()
  while (frame.kind !== 'end') {
    if (frame.kind === 'refused')
      throw frame.isRevoked ? new RevokedError() : new FoldersError('RECOVERY_REFUSED', foreignText)

    const framesMax = limits.membersMax * limits.recordSiblingsHeldMax
    if (graph.size > ledgerLimits.statementsMax || pendingFrames.length > framesMax) throw invalid('too long a list')

    if (frame.kind === 'statement') {
      const statement = decodeStatement(frame.statement)
      if (isSigned(signer, statement)) graph.add(statement)
    } else if (frame.kind === 'holding') {
      folders.set(frame.folder, { ...frame, frames: pendingFrames })
      pendingFrames = []
    } else {
      pendingFrames.push(frame)
    }

    frame = await next().catch(throwWithCause)
  }

  if (!kitIn(graph.state, key)) throw new FoldersError('RECOVERY_REFUSED', foreignText)
  return { ...holder, statements: graph.statements(), folders }
}
