// Advice for when too few voters (the members that count toward majorities) are online for a strict operation, or their
// majority is lost for good.

import { advise, type Sentence } from '../base/suggestions.ts'
import * as commands from './commands.ts'

/**
 * How the `presence` setting contributes to a missing majority: an absent machine has not set it (`unset`), all members
 * that offer space are often off (`allSleep`), or all except the absent members are often off (`restSleep`).
 */
export type PresenceCause = 'unset' | 'allSleep' | 'restSleep'

const presenceHints: Record<PresenceCause, Sentence> = {
  unset: advise`Writes do not wait for a machine on which '${commands.configPresence('sometimes')}' was run, if another is always on`,
  allSleep: advise`Machines that are often off count toward the required majority until you run '${commands.configPresence('always')}' on a machine that is always on`,
  restSleep: advise`To let one machine take over alone, first run '${commands.configPresence('always')}' on it`,
}

/** The machines that a refused operation needed and that did not answer. */
export interface Absence {
  count: number
  /** Their names, as a list for people to read. */
  names: string
  /** The names of those that are still listed as online; empty if there are none. */
  online: string
  presence: PresenceCause | undefined
}

export function startAbsent({ count, names, online, presence }: Absence): Sentence {
  if (count === 0) return advise`try again in a moment; '${commands.recover()}' says whether a majority is lost`

  const forgetAdvice =
    count === 1
      ? advise`it is gone for good, run '${commands.forget(names)}'`
      : advise`they are gone for good, run '${commands.forget('MACHINE')}' for each`
  const hint = presence ? advise`. ${presenceHints[presence]}` : ''
  const firstStep = online
    ? `try again, and check the network and the load: this machine still lists ${online} as online. If that changes, `
    : ''

  return advise`${firstStep}start ${names}, or if ${forgetAdvice} and then '${commands.recoverAcceptLoss()}'${hint}`
}

/** The advice when a majority is lost for good. `allSleep`: all members that offer space are often off. */
export function recover({ allSleep }: { allSleep: boolean }): string {
  const firstStep = allSleep
    ? `start all machines, or run '${commands.configPresence('always')}' on one of them; then `
    : ''
  return `${firstStep}run '${commands.recoverAcceptLoss()}' ('${commands.recover()}' says what may be lost)`
}

export const awaitOrForget = advise`try again when more machines are online, or run '${commands.forget('MACHINE')}' for each that is gone for good`

/** For a new cluster that still expects more members. `met` is the number that it has met, itself included. */
export function meetCluster(met: number): Sentence {
  return advise`start the other members ('${commands.doctor()}' checks the connection), or if there are no more, run '${commands.config('cluster.expect', String(met))}' and restart`
}

export const seeRecovery = `see '${commands.recover()}'`

export function startFounders(names: string | undefined): Sentence {
  return advise`start ${names ?? 'the others'}, or run '${commands.forget('MACHINE')}' for each that is gone`
}

export const acceptLoss = advise`If they are gone for good, run '${commands.recoverAcceptLoss()}'`

export function unblockRecovery({ couldRecoverAlone }: { couldRecoverAlone: boolean }): Sentence {
  const alone = couldRecoverAlone
    ? advise`. After '${commands.configPresence('always')}', this machine can recover without them`
    : ''
  return advise`start them, or run '${commands.forget('MACHINE')}' for each one that is lost${alone}`
}

export function allowMinorityReads(folder: string): Sentence {
  return advise`After '${commands.folderSetReadsAvailable(folder)}', reads get the latest state that this machine has`
}
