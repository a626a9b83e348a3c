// Wraps an object in a proxy that replaces some of its properties, to inject a bug or to watch calls. All other
// properties come from the real object.

export function overriding<T extends object>(real: T, overrides: Partial<T>): T {
  return new Proxy(real, {
    get(_, key) {
      const source = Object.hasOwn(overrides, key) ? overrides : real
      const value = Reflect.get(source, key)
      return typeof value === 'function' ? value.bind(real) : value
    },
  })
}
