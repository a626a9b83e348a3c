// POST forms as a browser sends them.
export const formType = 'multipart/form-data; boundary=separator'

export const policyText = (conditions, expiration = '2999-01-01T00:00:00Z') =>
  btoa(JSON.stringify({ expiration, conditions }))

export function formBody(fields, file) {
  const head = (name) => `--separator\r\nContent-Disposition: form-data; name="${name}"`
  const parts = Object.entries(fields).map(([name, value]) => `${head(name)}\r\n\r\n${value}\r\n`)
  const all = [...parts, `${head('file')}; filename="é.jpg"\r\n\r\n`, file, '\r\n--separator--\r\n']
  return Buffer.concat(all.map((piece) => Buffer.from(piece)))
}
