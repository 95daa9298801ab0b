// @ts-check
// A workbook with one sheet, for a table that only the browser has. In a CSV file, a spreadsheet application would turn
// a SKU such as 000417 into a number, and =1+1 into a formula.

/** @typedef {string | number} Cell */

const SCHEMAS = 'http://schemas.openxmlformats.org';
const SPREADSHEET = `${SCHEMAS}/spreadsheetml/2006/main`;
const RELATIONSHIPS = `${SCHEMAS}/officeDocument/2006/relationships`;
const MEDIA_TYPE = 'application/vnd.openxmlformats-officedocument.spreadsheetml';
const MAX_CELL_LENGTH = 32_767; // Excel does not open a workbook with a longer cell.

const relationship = (/** @type {string} */ type, /** @type {string} */ target) =>
  `<Relationships xmlns="${SCHEMAS}/package/2006/relationships"><Relationship Id="r1" Type="${RELATIONSHIPS}/${type}" Target="${target}"/></Relationships>`;

const FIXED_PARTS = {
  '[Content_Types].xml': `<Types xmlns="${SCHEMAS}/package/2006/content-types">
    <Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>
    <Override PartName="/xl/workbook.xml" ContentType="${MEDIA_TYPE}.sheet.main+xml"/>
    <Override PartName="/xl/worksheets/sheet1.xml" ContentType="${MEDIA_TYPE}.worksheet+xml"/></Types>`,
  '_rels/.rels': relationship('officeDocument', 'xl/workbook.xml'),
  'xl/workbook.xml': `<workbook xmlns="${SPREADSHEET}" xmlns:r="${RELATIONSHIPS}"><sheets><sheet name="Rows" sheetId="1" r:id="r1"/></sheets></workbook>`,
  'xl/_rels/workbook.xml.rels': relationship('worksheet', 'worksheets/sheet1.xml'),
};

// escapeText uses the workbook's notation _x0007_ for the characters that XML forbids, and for text that looks like that notation.
function escapeText(/** @type {string} */ text) {
  return text.slice(0, MAX_CELL_LENGTH)
    .replace(/[\p{Cc}\uFFFE\uFFFF]|_(?=x[\dA-Fa-f]{4}_)/gu, (character) => `_x${character.charCodeAt(0).toString(16).padStart(4, '0')}_`)
    .replace(/[&<>]/g, (character) => `&#${character.charCodeAt(0)};`);
}

const cellXML = (/** @type {Cell} */ cell) =>
  (typeof cell === 'number' ? `<c><v>${cell}</v></c>` : `<c t="inlineStr"><is><t xml:space="preserve">${escapeText(cell)}</t></is></c>`);

const littleEndian = (/** @type {number} */ value, /** @type {number} */ size) => Array.from({length: size}, (_, i) => (value >>> (8 * i)) & 0xff);

// compress returns the fields that both ZIP headers of a file share, and the file's data. The browser's gzip stream has
// the same compression and checksum as ZIP.
async function compress(/** @type {Blob} */ content) {
  const GZIP_HEADER_BYTES = 10;
  const gzip = new Uint8Array(await new Response(content.stream().pipeThrough(new CompressionStream('gzip'))).arrayBuffer());
  const data = gzip.subarray(GZIP_HEADER_BYTES, -8);
  const checksum = gzip.subarray(-8, -4);
  const fixed = [20, 0, 0, 0, 8, 0, 0, 0, 0x21, 0]; // Version 2.0, no flags, DEFLATE, and 1 January 1980.
  return {fields: [...fixed, ...checksum, ...littleEndian(data.length, 4), ...littleEndian(content.size, 4)], data};
}

async function zip(/** @type {[string, string[]][]} */ files) {
  const entries = [];
  const directory = [];
  let offset = 0;
  for (const [path, texts] of files) {
    const {fields, data} = await compress(new Blob(texts));
    const name = new TextEncoder().encode(path);
    const shared = [...fields, ...littleEndian(name.length, 2), 0, 0];
    const header = Uint8Array.of(0x50, 0x4b, 3, 4, ...shared, ...name);
    const noCommentOrAttributes = new Uint8Array(10);
    directory.push(0x50, 0x4b, 1, 2, 20, 0, ...shared, ...noCommentOrAttributes, ...littleEndian(offset, 4), ...name);
    entries.push(header, data);
    offset += header.length + data.length;
  }
  const fileCount = littleEndian(files.length, 2);
  const end = [0x50, 0x4b, 5, 6, 0, 0, 0, 0, ...fileCount, ...fileCount, ...littleEndian(directory.length, 4), ...littleEndian(offset, 4), 0, 0];
  return new Blob([...entries, Uint8Array.of(...directory, ...end)], {type: `${MEDIA_TYPE}.sheet`});
}

/**
 * writeWorkbook returns an .xlsx file, in which every string is a text cell.
 * @param {Cell[][]} rows
 * @param {number[]} widths has the width of each column, in characters.
 */
export function writeWorkbook(rows, widths) {
  const columns = widths.map((width, i) => `<col min="${i + 1}" max="${i + 1}" width="${width}" customWidth="1"/>`);
  const sheet = [
    `<worksheet xmlns="${SPREADSHEET}"><cols>${columns.join('')}</cols><sheetData>`,
    ...rows.map((cells, i) => `<row r="${i + 1}">${cells.map(cellXML).join('')}</row>`),
    '</sheetData></worksheet>',
  ];
  const fixedParts = Object.entries(FIXED_PARTS).map(([path, xml]) => /** @type {[string, string[]]} */ ([path, [xml]]));
  return zip([...fixedParts, ['xl/worksheets/sheet1.xml', sheet]]);
}
