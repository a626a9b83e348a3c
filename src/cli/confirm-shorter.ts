// On a terminal, asks before a setting keeps data for a shorter time, or keeps less of it. Scripts are not asked.
import type { FolderInfo } from '../api/folders.ts'
import { describeDuration, formatSize } from '../core/units.ts'
import { type ConfigKey, configKeys, parseSetting } from '../peer/home/config.ts'
import { NodeError } from '../peer/home/errors.ts'
import { agrees, hasTerminal } from './agree.ts'
import type { OnPeer } from './define.ts'
import { oneLine } from './output.ts'

type History = { [Key in 'keepMs' | 'historyMax' | 'keepMonthly' | 'keepYearly']?: FolderInfo[Key] | undefined }

/** Throws CONFIRMATION_NEEDED if the user declines. */
export async function confirmShorterHistory({ peer, signal }: OnPeer, name: string, wanted: History): Promise<void> {
  if (!hasTerminal() || Object.values(wanted).every((value) => value === undefined)) return

  // A folder that is closed here has no status. Any new limit may then be a lower one.
  const [present = {}] = await Array.fromAsync(peer.folders.status(name, { signal })).catch(() => [])
  const losses = historyLosses(present, wanted)
  if (losses.length > 0) await confirm(`This permanently deletes ${losses.join(', and ')}, on all machines.`, signal)
}

/** What the wanted settings delete and the present ones keep. */
export function historyLosses(present: History, { keepMs, historyMax, keepMonthly, keepYearly }: History): string[] {
  const losses: string[] = []

  if (isLower(keepMs, present.keepMs)) losses.push(`earlier versions after ${describeDuration(keepMs)}`)
  // A maximum of 0 is no limit.
  if (historyMax && isLower(historyMax, present.historyMax || undefined))
    losses.push(`earlier versions beyond ${formatSize(historyMax)}`)
  if (isLower(keepMonthly, present.keepMonthly)) losses.push(`monthly snapshots beyond the newest ${keepMonthly}`)
  if (isLower(keepYearly, present.keepYearly)) losses.push(`yearly snapshots beyond the newest ${keepYearly}`)

  return losses
}

/** Throws CONFIRMATION_NEEDED if the user declines, and CONFIG_INVALID. */
export async function confirmShorterSetting({ peer, signal }: OnPeer, key: string, value: string): Promise<void> {
  if (!hasTerminal() || !configKeys[key as ConfigKey]?.isRetention) return

  const wantedMs = parseSetting(key, value) as number
  const presentMs = (await peer.config(key))[key as ConfigKey] as number
  if (wantedMs < presentMs)
    await confirm(`This shortens ${key} to ${describeDuration(wantedMs)}, also for what is kept already.`, signal)
}

function isLower(wanted: number | undefined, present = Number.POSITIVE_INFINITY): wanted is number {
  return wanted !== undefined && wanted < present
}

async function confirm(consequence: string, signal: AbortSignal): Promise<void> {
  if (!(await agrees(oneLine(`${consequence} Continue?`), signal)))
    throw new NodeError('CONFIRMATION_NEEDED', 'nothing was changed')
}
