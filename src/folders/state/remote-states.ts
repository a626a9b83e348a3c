// States of a folder that other machines have told. Each is taken in once; one that cannot be is refused for good, and nobody reads
// through it later. Whoever tells them may be wrong or lie: what that could spoil for this machine is put right here.
import type { CID } from 'multiformats/cid'
import { codeOf } from '../../base/errors.ts'
import { Lru } from '../../base/lru.ts'
import { limits } from '../../core/limits.ts'
import type { DirectoriesDeps } from '../map/directories.ts'
import { unknownForgottenMs } from '../map/entries.ts'
import { joinAndFollow, type Mover } from '../map/stranded.ts'
import type { State, Vector } from '../map/types.ts'

export class Told {
  readonly #included = new Lru<string, true>(limits.folderStatesRemembered)
  readonly #refused = new Lru<string, Error>(limits.folderStatesRemembered)

  /** To be told when all that is in a state is in that of this machine. */
  include(root: CID): void {
    this.#included.set(root.toString(), true)
  }

  has(root: CID): boolean {
    return this.#included.get(root.toString()) === true
  }

  /** Throws why a state was refused, if it was. */
  requireSound(root: CID): void {
    const refusal = this.#refused.get(root.toString())
    if (refusal) throw refusal
  }

  /** Has a state taken in, unless it was before. Throws what `join` throws. */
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

/** Nobody has forgotten what has not ended yet: a clock that is years ahead, or a lie, must not take away what comes. */
export function withoutFuture(state: State, nowMs: number): State {
  return { ...state, forgottenMs: Math.min(state.forgottenMs, Math.max(0, Math.round(nowMs))) }
}

export interface ExpiryChecks {
  /** False if another machine's `forgottenMs` would remove versions too early. */
  accepts(forgottenMs: number): boolean
  /** Versions with this end or a later one have arrived. It is stored before the state that has them. */
  noteArrival(endMs: number): Promise<void>
}

/** Joins another machine's state without letting its clock shorten the life of any version. */
export async function joinChecked(
  deps: DirectoriesDeps,
  [own, other]: readonly [State, State],
  mover: Mover,
  checks: ExpiryChecks | undefined,
): Promise<State> {
  if (!checks) return await joinAndFollow(deps, [own, other], mover)
  const isAccepted = other.forgottenMs <= own.forgottenMs || checks.accepts(other.forgottenMs)
  const forgottenMs = isAccepted ? other.forgottenMs : unknownForgottenMs
  let endMs = Number.POSITIVE_INFINITY
  const onArrival = (untilMs: number): void => {
    endMs = Math.min(endMs, untilMs)
  }
  const joining = { ...deps, onArrival }
  const joined = await joinAndFollow(joining, [own, { ...other, forgottenMs }], mover)
  if (Number.isFinite(endMs)) await checks.noteArrival(endMs)
  return joined
}

/** Who claims that a machine has written more than anybody can count uses up one of its names, and not the next. */
export function unusedWriter(vector: Vector, name: string): string {
  let writer = name
  for (let next = 2; (vector.get(writer) ?? 0) > Number.MAX_SAFE_INTEGER / 2; next++) writer = `${name}-${next}`
  return writer
}
