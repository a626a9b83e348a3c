// Which options of `get` go together. The command checks them too, because it fetches a ticket without a peer.
import { option } from '../../advice/option.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { parseCid } from '../cid.ts'
import { isForGuest } from './pasted-message.ts'

type Given = Partial<
  Record<'pin' | 'reference' | 'follow' | 'password' | 'exclusive' | 'overwrite' | 'delete' | 'since', unknown>
>

/** Why the options cannot be used as given; undefined if they can. */
export function optionConflictOf(ref: string, given: Given): Sentence | undefined {
  const { pin, reference, follow } = given
  if (given.exclusive && (given.overwrite || given.delete || given.since))
    return advise`${option('exclusive')} writes to a new path, so it cannot update or replace anything`

  if (reference && !pin) return advise`${option('reference')} needs ${option('pin')}`
  if (reference && follow)
    return advise`${option('reference')} needs files that do not change, so it cannot be combined with ${option('follow')}`

  if (follow && parseCid(ref.split('/', 1)[0]))
    return advise`the content of a CID never changes; ${option('follow')} needs an IPNS name or a ticket`

  if (pin && (ref === '-' || isForGuest(ref, given)))
    return advise`a ticket's content is meant for you alone, and ${option('pin')} would offer it to others; get it, and then add what you want to share`

  return undefined
}
