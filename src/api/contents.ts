// The fields that all operations have in common which give content to other people: links, `send` and `publish`.
import { positional } from './operation.ts'
import { type CidText, cidText, count, flag, list, object, optional, type TypeOf, text } from './schema.ts'

/** The most paths of one kind that a result names. */
export const namedPathsMax = 100

export const paths = (description: string) =>
  object(
    {
      count: count('a directory counts as one'),
      paths: list(text(), `the first ${namedPathsMax}, relative to what is shared`),
    },
    description,
  )
export type Paths = TypeOf<ReturnType<typeof paths>>

export const leftOut = object({
  ignored: paths("ignored by a shared folder or a .potluckignore, or potluck's own data"),
  hidden: paths('names that begin with a dot'),
  special: paths('sockets, pipes, devices, and names that are not UTF-8'),
})
export type LeftOut = TypeOf<typeof leftOut>

export const contents = object(
  {
    files: count(),
    size: count('content bytes'),
    hidden: paths('included names that begin with a dot, other than `.well-known`'),
    symlinks: paths('included symbolic links, without their targets; a browser gets none of them'),
    leftOut,
  },
  'what is included and what is left out at this moment; absent for content that is not files and directories',
)
export type Contents = TypeOf<typeof contents>

export const byRefOrPath = positional<[ref: CidText]>({
  ref: cidText(
    "a REF, or a path on the peer's machine: an absolute one, or with `cwd` a relative one; `ref:REF` is never a path",
  ),
})

export const hidden = optional(flag('include names that begin with a dot; `.well-known` is always included'))

export const cwd = optional(
  text('the absolute directory in which `ref` may be a path; `ref` is refused if it is also a REF of other content'),
)

export const linked = optional(
  flag('also give out private content that an imported CAR links to without containing it'),
)
