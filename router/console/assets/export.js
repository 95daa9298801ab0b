// Exports are Excel workbooks that the server writes. The browser only saves them.
import {withParameters} from './address.js';
import {attempt, download, el, request} from './ui.js';

const WORKBOOK_TYPE = 'application/vnd.openxmlformats-officedocument.spreadsheetml.sheet';

// exportButton returns a button that saves the response of an API path as fileName.xlsx. It calls parameters at each
// click, to get the query parameters for what the page currently shows.
export function exportButton(fileName, path, parameters) {
  async function save() {
    const timeZone = Intl.DateTimeFormat().resolvedOptions().timeZone;
    const url = withParameters(path, {...parameters(), time_zone: timeZone});
    const response = await request('GET', url, {headers: {Accept: WORKBOOK_TYPE}});
    download(`${fileName}.xlsx`, await response.blob());
  }
  const button = el('button', {onclick: () => attempt(button, save)}, 'Export');
  return button;
}
