// The `--partial` flag, with which a listing succeeds although some members have not answered.

export const partialFlag: [string, string] = [
  '--partial',
  'accept an incomplete list; otherwise the command prints what it has and exits with code 4',
]

export function partialOf(flags: { partial?: unknown }): { partial?: true } {
  return flags.partial === true ? { partial: true } : {}
}
