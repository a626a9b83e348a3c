// Where a module of ours is that `bundle.js` has joined with others: in the source of a checkout, or in an installed package.
import { existsSync } from 'node:fs'

const root = new URL('../../', import.meta.url)
const isCheckout = existsSync(new URL('src/cli/main.ts', root))

/** `module` is its path below `src`, without an ending. */
export function urlOf(module) {
  // Its thread is in the bundle too. From the source it would first load a TypeScript parser, which costs more than most of its work.
  if (isCheckout && module === 'content/files/system/many-files') return new URL('dist/bundle/many-files.js', root).href
  // So is the process of a mount, which this module starts as it does in an installed package.
  if (module === 'peer/mounts/spawn') return new URL(`dist/${module}.js`, root).href
  return new URL(isCheckout ? `src/${module}.ts` : `dist/${module}.js`, root).href
}
