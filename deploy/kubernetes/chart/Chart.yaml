apiVersion: v2
name: stockade
description: Reservations of stock that never oversell
version: 0.1.0
appVersion: "0.1.0"
