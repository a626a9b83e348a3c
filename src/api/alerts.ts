// The format of the problems that a peer reports, and the operations that dismiss a problem and test alerts. The
// current problems are listed by `status`.
import type { PeerId } from '../core/peer.ts'
import { operation, positional } from './operation.ts'
import { list, object, optional, type TypeOf, text, word } from './schema.ts'

export const problemKinds = [
  'absent',
  'isolated',
  'membership',
  'majority',
  'lost',
  'copies',
  'disk',
  'rot',
  'catalog',
  'space',
  'capacity',
  'paused',
  'mass-change',
  'upgrade',
  'kit',
  'mount',
  'key',
  'orphans',
  'certificate',
  'job',
] as const
export type ProblemKind = (typeof problemKinds)[number]

export const problem = object({
  id: text('ID of the problem; stays the same while the problem lasts'),
  kind: word(problemKinds, 'the kind of problem; later releases may add kinds'),
  message: text('what is wrong'),
  mend: text('what to do about it'),
  peerId: optional(text<PeerId>('the machine that the problem concerns')),
  folder: optional(text('the folder that the problem concerns')),
})
export type ProblemInfo = TypeOf<typeof problem>

export const alertChannels = ['url', 'heartbeat', 'desktop'] as const

const testResult = object({
  channels: list(
    object({
      channel: word(alertChannels),
      state: word(
        ['sent', 'failed', 'off', 'unavailable'],
        'off: the channel is not configured; unavailable: this machine has no desktop, or no user is logged in to it',
      ),
      why: optional(text('why sending the test failed; never includes the URL')),
    }),
  ),
})
export type AlertsTested = TypeOf<typeof testResult>

export const alertOperations = {
  dismiss: operation({
    path: 'alerts/dismiss',
    summary: 'Dismiss, on all machines, the problem that an off-site copy is no longer kept',
    allows: 'manage',
    needs: 'member',
    positional: positional<[id: string]>({ id: text('the ID of the problem') }),
    result: object({ id: text() }),
  }),
  test: operation({
    path: 'alerts/test',
    summary: 'Send a test alert to `alerts.url` and the desktop, and request `alerts.heartbeat`',
    allows: 'manage',
    result: testResult,
  }),
}
