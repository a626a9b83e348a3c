// Advice about invites: where to get one, and how a machine or a hub gets back into its cluster.

import { advise, type Sentence } from '../base/suggestions.ts'
import * as commands from './commands.ts'

/** The command that creates an invite to readmit a machine with this role. It must not grant a higher role. */
export function inviteFor(role: string | undefined): Sentence {
  return role !== undefined && role !== 'admin' ? commands.inviteOnce(role) : commands.invite()
}

export function readmitOther(role: string | undefined): string {
  return `run '${inviteFor(role)}' here, and '${commands.join('INVITE')}' on that machine`
}

export function readmitSelf(role: string | undefined): string {
  return `run '${inviteFor(role)}' on a machine that is still in the cluster, and '${commands.join('INVITE')}' here`
}

export function readmitIfUnlisted(role: string | undefined): string {
  return `check the load and the log of that machine; if '${commands.members()}' there no longer lists this one, or reports a problem with it, ${readmitSelf(role)}`
}

export const rejoin = `to rejoin as a new member, run '${commands.join('INVITE')}' with a new invite`

export const renewHub = advise`give the hub a new invite from '${commands.inviteHub()}'`

export const print = advise`'${commands.invite()}' prints one`

export const createOnMember = advise`run '${commands.invite()}' on a member`

export const neededByHub = advise`the hub needs a new invite from '${commands.inviteHub()}'`

/** Replaces the promise that an absent machine may return at any time. Undefined if no hub is in doubt. */
export function returnDependsOn(hubs: readonly { peerId: string; release?: string | undefined }[]): string | undefined {
  if (hubs.length === 0) return undefined

  const facts = hubs.map(({ peerId, release }) =>
    release === undefined
      ? `the hub ${peerId} has not reported its release`
      : `the hub ${peerId} runs potluck ${release}`,
  )
  return `${facts.join(', and ')}; upgrade any hub before 0.8.0, because it admits absent machines for only 7 days`
}
