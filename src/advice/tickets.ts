// Advice about tickets, which give another person some files, and about mistaking them for invites. An invite that is
// sent in place of a ticket gives access to the whole cluster.

import { advise } from '../base/suggestions.ts'
import * as commands from './commands.ts'
import { option } from './option.ts'

export const notAnInvite = advise`this is a ticket for files, not an invite to a cluster: fetch them with '${commands.get('TICKET')}'`

export const notATicket = advise`this is an invite, not a ticket: it makes a machine a member of a cluster ('${commands.join('INVITE')}'), and members can read each other's data. If the sender meant to give you only files, they should revoke it with '${commands.rotate()}' and use '${commands.send('PATH')}'`

export const onlyForGet = advise`a ticket works only with '${commands.get('TICKET')}' and '${commands.sendTo('PATH')}'`

export const insteadOfInvite = `an invite is for your own machines. To give another person some files or one folder, use '${commands.send('PATH')}' or '${commands.linkTicket('FOLDER')}'`

export const reachFurther = advise`for a guest elsewhere, it needs a forwarded port, a hub ('${commands.inviteHub()}') or the rendezvous ('${commands.configRendezvous('public')}')`

export const sinceWithTicket = advise`a ticket offers only its current version, so ${option('since')} does not apply; use ${option('follow')}, or ${option('overwrite')} with ${option('delete')}`
