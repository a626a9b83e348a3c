// Decides who may call a command of Kubo's RPC. A caller has the API token or an access key, and is either on this
// machine or at the listener `api.remote`.
import * as commands from '../../../advice/commands.ts'
import { advise, type Sentence } from '../../../base/suggestions.ts'
import { NodeError } from '../../../peer/home/errors.ts'
import { type ForeignCall, requireWriter } from '../foreign-call.ts'
import type { Command } from './command.ts'

/** Throws ACCESS_DENIED. */
export function requireRights(call: ForeignCall, { writes, needs }: Command): void {
  if (writes) requireWriter(call)
  if (needs === 'name' && call.caller.deploy) return
  if (needs !== undefined) requireLocal(call)

  if (needs === 'ipns') requireNamedKeys(call)
  if (needs === 'token' && call.caller.keyId !== undefined)
    throw denied("this command needs the API token, which is in api.json in potluck's home directory")
}

/** Whether the caller may list, create and use IPNS keys other than `self`. In a cluster, their names are public. */
export function mayUseNamedKeys({ caller, deps }: ForeignCall): boolean {
  if (caller.isRemote || caller.deploy) return false

  const hasToken = caller.keyId === undefined
  return hasToken || caller.mayPublish === true || deps.peer.settings.network === 'open'
}

/** Throws ACCESS_DENIED. The operations themselves check that this machine is an admin. */
export function requireNamedKeys(call: ForeignCall): void {
  requireLocal(call)
  if (mayUseNamedKeys(call)) return

  throw denied(
    advise`named IPNS keys need the API token; a key from '${commands.keyCreateForName('NAME', 'KEY')}' may move one`,
  )
}

function requireLocal({ caller }: ForeignCall): void {
  if (caller.isRemote) throw denied('this command is offered only to programs on the same machine')
}

function denied(why: Sentence): NodeError {
  return new NodeError('ACCESS_DENIED', why)
}
