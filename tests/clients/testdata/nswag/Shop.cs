// Runs the scenario of generated_clients_test.go. The arguments are the URLs of the data port and the admin port.
using System;
using System.Linq;
using System.Net.Http;
using System.Threading.Tasks;
using Stockade;

var shop = new Client(new HttpClient()) { BaseUrl = args[0] };
var admin = new Client(new HttpClient()) { BaseUrl = args[1] };

var cart = new ReserveRequest { Lines = [new() { Sku = "mug", Quantity = 2 }] };
var reservation = await shop.ReserveAsync(idempotency_Key: "order-1", body: cart);
var order = await shop.ConfirmAsync(reservation.Id);
Console.WriteLine($"confirm without a body: {order.Status}");
var shipment = await shop.ShipAsync(order.Id);
Console.WriteLine($"ship without a body: {shipment.Shipped.Single().Quantity} shipped");
await PrintRejection("sold out", "mug");

var batch = await shop.Reserve_batchAsync(new()
{
    Reservations =
    [
        new() { Idempotency_key = "order-2", Sku = "mug", Quantity = 1 },
        new() { Idempotency_key = "order-3", Sku = "unknown", Quantity = 1 },
    ],
});
var reserved = batch.Results.First();
var rejected = batch.Results.Last();
Console.WriteLine($"batch: {reserved.Status} {reserved.Reservation.Status}, {rejected.Status} {rejected.Problem.Code}");
await PrintRejection("later code", "unknown");

var summary = await admin.Import_skusAsync(new() { Sku = "drop", Low_at = 5 }, existing: Existing.Policy);
Console.WriteLine($"import: {summary.Changed} changed");
var imported = await admin.Get_skuAsync("drop");
PrintRules("after the import", imported.Low_at, imported.Max_per_buyer, imported.Safety_stock, imported.Require_token);
var patched = await admin.Patch_skuAsync("drop", new() { Low_at = 6 });
PrintRules("after a patch", patched.Low_at, patched.Max_per_buyer, patched.Safety_stock, patched.Require_token);

var lastHour = DateTimeOffset.FromUnixTimeSeconds((DateTimeOffset.UtcNow.ToUnixTimeSeconds() / 3600 - 1) * 3600);
var history = await admin.Get_historyAsync("mug", since: lastHour.ToOffset(TimeSpan.FromHours(5.5)));
Console.WriteLine($"history starts at the given time: {Format(history.Since == lastHour)}");

async Task PrintRejection(string step, string sku)
{
    try
    {
        await shop.ReserveAsync(body: new() { Sku = sku, Quantity = 2 });
    }
    catch (ApiException<Problem> error)
    {
        Console.WriteLine($"{step}: {error.Result.Status} {error.Result.Code}");
    }
}

void PrintRules(string step, long? lowAt, long? maxPerBuyer, long? safetyStock, bool? requireToken) =>
    Console.WriteLine(
        $"{step}: low_at {lowAt}, max_per_buyer {maxPerBuyer}, safety_stock {safetyStock}, require_token {Format(requireToken)}");

string Format(bool? value) => value.ToString().ToLowerInvariant();
