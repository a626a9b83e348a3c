// Awaits a function that reports its result to a callback, as those of Node.js for plain descriptors do.

export function fromCallback<T = void>(start: (done: (error: unknown, value?: T) => void) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, value) => (error ? reject(error) : resolve(value as T)))
  })
}
