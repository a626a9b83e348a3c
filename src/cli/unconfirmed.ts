// The warning of every command that ends an access, if some members have not confirmed that.
import type { Output } from './output.ts'

/** `effect` says what those members may do, as in 'accept the key'. */
export function sayUnconfirmed(
  output: Pick<Output, 'say'>,
  { unconfirmed = [] }: { unconfirmed?: readonly string[] },
  effect: string,
): void {
  if (unconfirmed.length === 0) return

  output.say(`warning: not confirmed by ${unconfirmed.join(', ')}, which may still ${effect} until this change arrives`)
}
