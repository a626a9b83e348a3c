// Sends a test request through one channel of alerts, and reports the outcome. A failure is part of the result, and is
// not thrown, so that the other channels are still reported.
import type { AlertsTested } from '../../../api/alerts.ts'
import { withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { alertLimits } from '../problems/limits.ts'

type ChannelResult = AlertsTested['channels'][number]

export interface ChannelTest {
  channel: ChannelResult['channel']
  isOn: boolean
  send: (signal: AbortSignal) => Promise<unknown>
}

export async function testChannel(
  clock: Clock,
  { channel, isOn, send }: ChannelTest,
  signal: AbortSignal,
): Promise<ChannelResult> {
  if (!isOn) return { channel, state: 'off' }

  try {
    const result = await withDeadline(clock, alertLimits.requestMs, 'the request', send, { signal })
    const isMissed = result === 'unavailable' || result === 'unseen'
    return { channel, state: isMissed ? 'unavailable' : 'sent' }
  } catch (error) {
    return { channel, state: 'failed', why: sentenceOf(error) }
  }
}
