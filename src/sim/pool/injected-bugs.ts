// Bugs for the checkers of the pool to find, one at a time: ports that pins are handed instead of the real ones.
// Nothing in production replaces any.
import type { Ports } from '../../node/assemble.ts'

type Spoil = NonNullable<Ports['spoil']>
type Deps = ReturnType<Spoil>

export const poolBugs = ['skips-a-block', 'drops-own-writes', 'never-releases', 'ignores-capacity'] as const
export type PoolBug = (typeof poolBugs)[number]

export const poolSpoilers: Record<PoolBug, Spoil> = {
  // A holder leaves out one of several blocks that it fetches for a group, and an audit may miss that.
  'skips-a-block': (real) => ({
    ...real,
    fetcher: {
      session(...given) {
        const session = real.fetcher.session(...given)
        return overriding(session, {
          bringAll: (roots, options) => session.bringAll(roots.length > 2 ? roots.slice(1) : roots, options),
        })
      },
    },
  }),
  // The writer of a group keeps only its manifest, before anybody has proven a copy.
  'drops-own-writes': (real) =>
    withKeep(real, (name, cid, options) =>
      real.store.pins.keep(name, cid, name.startsWith('manifest/') ? { metadataOnly: true } : options),
    ),
  // Named roots are never replaced by ones that keep less.
  'never-releases': (real) =>
    withKeep(real, (name, cid) => (cid ? real.store.pins.keep(name, cid) : Promise.resolve())),
  // A holder does not count what it holds already.
  'ignores-capacity': (real) => ({ ...real, store: overriding(real.store, { heldBytes: 0 }) }),
}

function withKeep(real: Deps, keep: Deps['store']['pins']['keep']): Deps {
  return { ...real, store: overriding(real.store, { pins: overriding(real.store.pins, { keep }) }) }
}

export function overriding<T extends object>(real: T, overrides: Partial<T>): T {
  return new Proxy(real, {
    get(_, key) {
      const value = Reflect.get(Object.hasOwn(overrides, key) ? overrides : real, key)
      return typeof value === 'function' ? value.bind(real) : value
    },
  })
}
