package towns

import "math"

// earthRadius is the mean radius in km (IUGG).
const earthRadius = 6371.0088

// Vector represents a point on the Earth's surface as a unit vector.
type Vector struct{ X, Y, Z float64 }

// Vector converts p to a unit vector for distance calculations.
func (p Point) Vector() Vector {
	sinLat, cosLat := math.Sincos(p.Lat * math.Pi / 180)
	sinLon, cosLon := math.Sincos(p.Lon * math.Pi / 180)
	return Vector{cosLat * cosLon, cosLat * sinLon, sinLat}
}

// Cos returns the cosine of the angle between a and b. The closer the points, the larger the
// result.
func (a Vector) Cos(b Vector) float64 { return a.X*b.X + a.Y*b.Y + a.Z*b.Z }

// Km returns the great-circle distance.
func (a Vector) Km(b Vector) float64 {
	return earthRadius * math.Acos(max(-1, min(1, a.Cos(b))))
}

// RoughKm approximates Km. It is several times faster and preserves ordering. It underestimates by
// less than 1% up to 10,000 km, and by 21% at the antipodes.
func (a Vector) RoughKm(b Vector) float64 {
	h := math.Abs(1-a.X*b.X-a.Y*b.Y-a.Z*b.Z) / 2
	return 2 * earthRadius * math.Sqrt(h) * (1 + h*(1.0/6+h*0.075)) // Taylor series for asin
}
