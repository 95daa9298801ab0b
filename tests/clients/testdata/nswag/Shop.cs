// Sells two of three mugs with the generated client, and then tries to reserve two more.
using System;
using System.Net.Http;
using Stockade;

var client = new Client(new HttpClient()) { BaseUrl = args[0] };
var cart = new ReserveRequest { Lines = [new() { Sku = "mug", Quantity = 2 }] };
var reservation = await client.ReserveAsync(idempotency_Key: "order-1", body: cart);
var order = await client.ConfirmAsync(reservation.Id, body: new());
Console.WriteLine(order.Status);
try
{
    await client.ReserveAsync(idempotency_Key: "order-2", body: new() { Sku = "mug", Quantity = 2 });
}
catch (ApiException<Problem> error)
{
    Console.WriteLine(error.Result.Status);
}
