// Tracks the states that other machines have published. Recent states that were merged, or refused as invalid, are not
// read again. The sender may be faulty or malicious, so values that could harm this machine are corrected here.
import type { CID } from 'multiformats/cid'
import { codeOf } from '../../base/errors.ts'
import { Lru } from '../../base/lru.ts'
import { folderLimits } from '../limits.ts'
import type { DirectoriesDeps } from '../map/directories.ts'
import { unknownForgottenMs } from '../map/entries.ts'
import { joinAndFollow, type Mover } from '../map/stranded.ts'
import type { State, Vector } from '../map/types.ts'

export class RemoteStates {
  readonly #included = new Lru<string, true>(folderLimits.statesRemembered)
  readonly #refused = new Lru<string, Error>(folderLimits.statesRemembered)

  /** Records that the local state includes this one. */
  include(root: CID): void {
    this.#included.set(root.toString(), true)
  }

  has(root: CID): boolean {
    return this.#included.get(root.toString()) === true
  }

  /** Throws the original error if the state was refused. */
  requireSound(root: CID): void {
    const refusal = this.#refused.get(root.toString())
    if (refusal) throw refusal
  }

  /** Merges a state unless it is included already. Throws what `join` throws. */
  async once(root: CID, join: () => Promise<void>): Promise<void> {
    if (this.has(root)) return
    this.requireSound(root)

    try {
      await join()
    } catch (error) {
      if (codeOf(error) === 'FOLDER_INVALID') this.#refused.set(root.toString(), error as Error)
      throw error
    }
    this.include(root)
  }
}

/**
 * Caps `forgottenMs`, the time before which versions have expired, at the current time. A wrong clock or a forged value
 * then cannot expire future versions.
 */
export function withoutFuture(state: State, nowMs: number): State {
  return { ...state, forgottenMs: Math.min(state.forgottenMs, Math.max(0, Math.round(nowMs))) }
}

export interface ExpiryChecks {
  /** False if another machine's `forgottenMs` would remove versions too early. */
  accepts(forgottenMs: number): boolean
  /** Records the earliest end time of newly merged versions. Called before the merged state is stored. */
  noteArrival(endMs: number): Promise<void>
}

/** Merges another machine's state without letting its clock shorten the life of any version. */
export async function joinChecked(
  deps: DirectoriesDeps,
  [own, other]: readonly [State, State],
  mover: Mover,
  checks: ExpiryChecks | undefined,
): Promise<State> {
  if (!checks) return await joinAndFollow(deps, [own, other], mover)

  const isAccepted = other.forgottenMs <= own.forgottenMs || checks.accepts(other.forgottenMs)
  const forgottenMs = isAccepted ? other.forgottenMs : unknownForgottenMs

  let earliestEndMs = Number.POSITIVE_INFINITY
  const onArrival = (untilMs: number): void => {
    earliestEndMs = Math.min(earliestEndMs, untilMs)
  }

  const joining = { ...deps, onArrival }
  const joined = await joinAndFollow(joining, [own, { ...other, forgottenMs }], mover)
  if (Number.isFinite(earliestEndMs)) await checks.noteArrival(earliestEndMs)
  return joined
}

/**
 * Returns `name`, or else `name-2` and so on. It skips writer IDs with an implausibly high count of writes, so that a
 * forged count exhausts only one ID.
 */
export function unusedWriter(vector: Vector, name: string): string {
  const isExhausted = (writer: string): boolean => (vector.get(writer) ?? 0) > Number.MAX_SAFE_INTEGER / 2

  let writer = name
  for (let next = 2; isExhausted(writer); next++) writer = `${name}-${next}`
  return writer
}
