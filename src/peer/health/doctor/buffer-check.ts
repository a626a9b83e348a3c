// The `doctor` check of the kernel's TCP buffers, which limit the bytes per round trip. It reads what Linux has recorded
// about the open connections to distant members, and reports nothing unless a buffer has held a transfer back.
import { readFile } from 'node:fs/promises'
import type { CheckResult } from '../../../api/peer.ts'
import { useFallback } from '../../../base/failures.ts'
import { platform } from '../../../base/platform.ts'
import { programOutput } from '../../../content/store/program-output.ts'
import { formatSize, formatTime } from '../../../core/units.ts'
import { exchangeLimits } from '../../../network/exchange/limits.ts'
import { passedCheck } from '../../ground/check-results.ts'
import { healthLimits } from '../limits.ts'

type Setting = 'tcp_wmem' | 'tcp_rmem'

export interface LinkFacts {
  /** The machine at the other end. */
  name: string
  /** What `ss` prints about the connection. */
  statistics: string
  /** The least, the initial and the largest size of each buffer. */
  settings: Record<Setting, readonly number[]>
}

/** Undefined if the system does not say. */
export async function linkFacts(
  endpoint: { host: string; port: number },
  name: string,
): Promise<LinkFacts | undefined> {
  if (!platform.hasLinuxCalls) return undefined

  const statistics = await programOutput('ss', ['-tinmH', 'dst', `[${endpoint.host}]:${endpoint.port}`])
  if (!statistics) return undefined

  return { name, statistics, settings: { tcp_wmem: await sizesOf('tcp_wmem'), tcp_rmem: await sizesOf('tcp_rmem') } }
}

async function sizesOf(setting: Setting): Promise<number[]> {
  const text = await readFile(`/proc/sys/net/ipv4/${setting}`, 'utf8').catch(useFallback)
  return text?.trim().split(/\s+/).map(Number) ?? []
}

/** The checks pass, because a slow transfer endangers nothing. Pure. */
export function bufferChecks({ name, statistics, settings }: LinkFacts): CheckResult[] {
  // A figure that is missing is NaN, with which every comparison is false.
  const figure = (label: string): number => Number(new RegExp(`\\b${label}:?([\\d.]+)`).exec(statistics)?.[1])
  const roundTripMs = figure('minrtt')
  const isLong = roundTripMs >= exchangeLimits.longLinkMs
  if (!isLong) return []

  const advise = (setting: Setting, bufferBytes: number, transfers: string): CheckResult[] => {
    const [least, initial, most = Number.NaN] = settings[setting]
    const mayRaise = bufferBytes >= most && most < healthLimits.tcpBufferBytes
    if (!mayRaise) return []

    const what = `this machine's TCP buffer of ${formatSize(most)} has limited ${transfers} ${name}, with a round-trip time of ${formatTime(roundTripMs)}`
    const command = `sudo sysctl -w net.ipv4.${setting}="${least} ${initial} ${healthLimits.tcpBufferBytes}"`
    return [
      passedCheck(
        'long link',
        `${what}; raise it here with '${command}' (and in /etc/sysctl.d, to keep it), and restart the peer`,
      ),
    ]
  }

  const checks: CheckResult[] = []
  const hasWaitedToSend = figure('sndbuf_limited') >= healthLimits.bufferWaitRoundTrips * roundTripMs
  if (hasWaitedToSend) checks.push(...advise('tcp_wmem', figure('tb'), 'uploads to'))

  // `rcv_space` is the most that was read in one round trip, and `rcv_ssthresh` the window that the buffer allows.
  // The kernel lowers that window when memory is short, so it must also be a fair part of the buffer.
  const hasFilledWindow = figure('rcv_space') >= Math.max(0.9 * figure('rcv_ssthresh'), figure('rb') / 3)
  if (hasFilledWindow) checks.push(...advise('tcp_rmem', figure('rb'), 'downloads from'))

  return checks
}
