// Loads fuse-napi from `dist/fuse`, or from `tools/fuse` in a checkout that has not been built. See tools/fuse.js.
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import type Fuse from 'fuse-napi'
import { codeOf, sentenceOf } from '../../base/errors.ts'

/**
 * Throws EFUSEDEPENDENCY or EMACFUSEDEPENDENCY without the system's library, EFUSEMISSING if this installation lacks
 * fuse-napi, and EFUSEBINARY if none of its binaries fits.
 */
export function loadFuse(root = new URL('../../../', import.meta.url)): typeof Fuse {
  const built = new URL('dist/fuse/index.cjs', root)
  try {
    if (existsSync(built)) return createRequire(built)('./index.cjs')
    return createRequire(new URL('tools/fuse/', root))('fuse-napi')
  } catch (cause) {
    if (codeOf(cause)?.includes('FUSE')) throw cause
    throw loadError(cause)
  }
}

function loadError(cause: unknown): Error {
  const coded = (code: string, message: string): Error => Object.assign(new Error(message, { cause }), { code })
  if (codeOf(cause) === 'MODULE_NOT_FOUND')
    return coded('EFUSEMISSING', 'this installation was built without fuse-napi; install potluck again')

  const why = sentenceOf(cause).split('\n')[0]
  return coded('EFUSEBINARY', `mounting needs Node.js 26 on Linux or macOS, on x64 or arm64 (${why})`)
}
