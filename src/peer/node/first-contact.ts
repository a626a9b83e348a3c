// Connects a peer that has just joined to any machine in its invite, and reports why if none answers. Hole punching
// through two NATs can take longer than one dial, so rendezvous addresses are redialed while it may still succeed.

import * as commands from '../../advice/commands.ts'
import type { Abortable } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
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
  const rendezvous = bootstrap.filter(isRendezvous)

  // The first attempt dials all addresses, and later ones only those of the rendezvous.
  for (let addresses = bootstrap; ; addresses = rendezvous) {
    const dials = addresses.map((address) => host.network.connect(address, { signal }))
    const errors = await Promise.any(dials).then(
      () => undefined,
      (error: AggregateError): unknown[] => error.errors,
    )
    if (!errors) return

    const codes = errors.map(codeOf)
    if (codes.includes('OTHER_NETWORK')) throw new NodeError('JOIN_UNREACHED', outdated, { retryable: false })
    if (codes.includes('HUNG_UP')) throw new NodeError('JOIN_UNREACHED', hungUp, { retryable: false })

    const status = host.status().rendezvous
    const mayPass = status.state === 'starting' || (status.state === 'ready' && status.uncrossable.length === 0)
    if (rendezvous.length === 0 || !mayPass || clock.monotonicMs() >= untilMs) {
      const cause = errors[addresses.findIndex(isRendezvous)]
      const why = cause ? ` (${sentenceOf(cause)}); '${commands.doctor()}' says more` : ''
      throw new NodeError('JOIN_UNREACHED', unreached + why, { retryable: true })
    }

    await sleep(clock, rendezvousLimits.visitRetryMs, signal)
  }
}

/**
 * Gives a machine that was invited while it was stopped a moment to meet a member, so that its user's first read is
 * conclusive. Returns early if no address answers.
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

const outdated = `the machines in this invite refused the connection, probably because the secret of their cluster was replaced; get a new invite with '${commands.invite()}' on one of them`

const hungUp = `a machine in this invite closed the connection without giving a reason; try again, or, if the secret of its cluster was replaced, get a new invite with '${commands.invite()}' there`

const unreached =
  'joined, but none of the addresses in the invite answers now; is the other peer running, and can this machine reach it?'
