// Failures that programs receive as POSIX error numbers.

export function errno(code: `E${string}`): Error {
  return Object.assign(new Error(code), { code })
}
