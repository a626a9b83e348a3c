// Connects a peer that has just joined to any machine in its invite, and reports why if none answers. The rendezvous is
// an optional network through which machines connect without an open port, by hole punching. Through two NATs that can
// take longer than one dial, so rendezvous addresses are redialed while they may still succeed.

import * as commands from '../../advice/commands.ts'
import type { Abortable } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { advise } from '../../base/suggestions.ts'
import { isRendezvous } from '../../core/rendezvous.ts'
import { times } from '../../core/times.ts'
import type { Host } from '../../network/p2p/host.ts'
import { rendezvousLimits } from '../../network/p2p/rendezvous/limits.ts'
import { NodeError } from '../home/errors.ts'
import type { Online } from './online.ts'

/** Throws JOIN_UNREACHED. */
export async function connectToAny(
  { host, clock }: { host: Pick<Host, 'network' | 'status'>; clock: Clock },
  bootstrap: readonly string[],
  { signal }: Abortable,
): Promise<void> {
  const untilMs = clock.monotonicMs() + rendezvousLimits.attemptMs
  const rendezvousAddresses = bootstrap.filter(isRendezvous)

  // The first attempt dials all addresses, and later ones only those of the rendezvous.
  let addresses = bootstrap
  for (;;) {
    const dials = addresses.map((address) => host.network.connect(address, { signal }))
    const errors = await Promise.any(dials).then(
      () => undefined,
      (error: AggregateError): unknown[] => error.errors,
    )
    if (!errors) return

    throwIfRefused(errors)

    const mayStillConnect = mayRendezvousConnect(host.status().rendezvous) && rendezvousAddresses.length > 0
    if (!mayStillConnect || clock.monotonicMs() >= untilMs) throw unreachedError(addresses, errors)

    await sleep(clock, rendezvousLimits.visitRetryMs, signal)
    addresses = rendezvousAddresses
  }
}

/** Throws if a machine was reached but turned this one away, since dialing again would not help. */
function throwIfRefused(errors: readonly unknown[]): void {
  const codes = errors.map(codeOf)
  if (codes.includes('OTHER_NETWORK')) throw new NodeError('JOIN_UNREACHED', outdatedText, { retryable: false })
  if (codes.includes('HUNG_UP')) throw new NodeError('JOIN_UNREACHED', hungUpText, { retryable: false })
}

/** `uncrossable` lists the peers to which hole punching has failed repeatedly. */
function mayRendezvousConnect(status: ReturnType<Host['status']>['rendezvous']): boolean {
  return status.state === 'starting' || (status.state === 'ready' && status.uncrossable.length === 0)
}

/**
 * `errors` has one error for each address. The error of the first rendezvous address, if any, is given as the cause.
 */
function unreachedError(addresses: readonly string[], errors: readonly unknown[]): NodeError {
  const index = addresses.findIndex(isRendezvous)
  const cause = index >= 0 ? errors[index] : undefined
  const why = cause ? advise` (${sentenceOf(cause)}); '${commands.doctor()}' says more` : ''

  return new NodeError('JOIN_UNREACHED', advise`${unreachedText}${why}`, { retryable: true })
}

/**
 * Gives a machine that was invited while it was stopped a moment to meet a member. Until it has met one, it cannot tell
 * whether something that its user reads exists. Returns early if no address answers.
 */
export async function awaitFirstMember(
  { host, components, clock }: Pick<Online, 'host' | 'components'> & { clock: Clock },
  bootstrap: readonly string[],
  { signal }: Abortable,
): Promise<void> {
  const untilMs = clock.monotonicMs() + times.welcomeMs

  while (components.records.formation.isWaiting && clock.monotonicMs() < untilMs) {
    const { unreached } = host.status()
    if (signal?.aborted || bootstrap.every((address) => unreached.includes(address))) return

    await sleep(clock, times.proofPollMs)
  }
}

const outdatedText = advise`the machines in this invite refused the connection, probably because the secret of their cluster was replaced; get a new invite with '${commands.invite()}' on one of them`

const hungUpText = advise`a machine in this invite closed the connection without giving a reason; try again, or, if the secret of its cluster was replaced, get a new invite with '${commands.invite()}' there`

const unreachedText =
  'joined, but none of the addresses in the invite answers now; is the other peer running, and can this machine reach it?'
