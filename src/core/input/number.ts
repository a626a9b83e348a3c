// Reads unsigned numbers with a decimal point or comma and with thousands separators, independent of the locale.

/** The values that a number can mean: none if it is malformed, two for `1,500`. A single point is always a decimal point. */
export function numberReadings(text: string): number[] {
  if (/^(\d+|\d*\.\d+)$/.test(text)) return [Number(text)]
  const readings = /^\d*,\d+$/.test(text) ? [Number(text.replace(',', '.'))] : []
  const [, whole, separator, mark, fraction = '0'] = grouped.exec(text) ?? []
  if (whole && separator !== mark) readings.push(Number(`${whole.replace(/\D/g, '')}.${fraction}`))
  return readings
}

const grouped = /^([1-9]\d{0,2}([,. '’_])\d{3}(?:\2\d{3})*)(?:([.,])(\d+))?$/
